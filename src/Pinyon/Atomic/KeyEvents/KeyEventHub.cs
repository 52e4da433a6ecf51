using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Groups;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.PubSub;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.KeyEvents;

/// <summary>
/// Passes the changes of the keys that this node serves to keyspace notifications, to this node's own watch listener,
/// and to the members that watch them. The groups are not observed until one of these features is used.
/// </summary>
internal sealed class KeyEventHub : IViewObserver
{
    private readonly OrderedLock _lock = new();
    private readonly ConditionalWeakTable<LocalGroup, GroupObserver> _groups = [];

    /// <summary>Whether keys have ever been watched. The groups then stay observed.</summary>
    private volatile bool _hasWatches;

    /// <summary>Set before <see cref="_hasWatches"/>, while the observers are still being attached.</summary>
    private bool _isObservingForWatches;

    /// <summary>Creates the hub. Pass each group to <see cref="Add"/> before the group serves a request.</summary>
    /// <param name="findDatabase">Returns the database number of a group, or null.</param>
    /// <param name="channels">Publishes the keyspace notifications.</param>
    /// <param name="groups">The groups that this node stores.</param>
    /// <param name="memory">The limits of the watched keys and of the queues.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The node's shared clocks.</param>
    public KeyEventHub(
        Func<string, int?> findDatabase,
        PubSubService channels,
        GroupRegistry groups,
        MemoryPlan memory,
        ViewPublisher views,
        NodeContext node)
    {
        Notifier = new KeyspaceNotifier(channels, views, node)
        {
            FindDatabase = findDatabase,
            OnSettingChanged = ObserveAll,
        };
        Watcher = new KeyWatcher(groups, memory.QueueBytes, views, node);
        Grantor = new WatchGrantor(group => findDatabase(group) is not null, memory, views, node);
    }

    public KeyspaceNotifier Notifier { get; }

    public KeyWatcher Watcher { get; }

    public WatchGrantor Grantor { get; }

    private IWatchListener? ActiveListener => Watcher.Listener is { IsActive: true } listener ? listener : null;

    /// <summary>Starts to observe the groups. Call this before the first use of <see cref="Watcher"/>.</summary>
    public void EnableWatches()
    {
        if (_hasWatches) return;
        using (_lock.Enter()) _isObservingForWatches = true;
        ObserveAll();
        _hasWatches = true;
    }

    public void Add(LocalGroup group)
    {
        var observer = new GroupObserver(this, group);
        using (_lock.Enter())
        {
            _groups.Add(group, observer);
            ObserveLocked(group, observer);
        }
    }

    /// <summary>Answers another member's <see cref="PeerOperation.WatchKeys"/>.</summary>
    public PeerResult[] HandleWatches(PeerRequest request)
    {
        EnableWatches();
        return Grantor.Handle(request);
    }

    public void Tick()
    {
        if (!_hasWatches) return;
        Grantor.Tick();
        Watcher.Tick();
    }

    // A member that gains or loses slots has not reported, or will not report, all changes of their keys.
    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        if (!_hasWatches) return;
        bool hasSameSlots =
            (before.ServedSlots - after.ServedSlots).IsEmpty && (after.ServedSlots - before.ServedSlots).IsEmpty;
        if (hasSameSlots && before.RingChecksum == after.RingChecksum) return;
        Grantor.RevokeAll();
        ActiveListener?.OnWatchesLost();
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (_hasWatches && link.State is LinkState.Down) Watcher.OnLinkDown(link);
    }

    private void ObserveAll()
    {
        using (_lock.Enter())
        {
            foreach ((LocalGroup group, GroupObserver observer) in _groups) ObserveLocked(group, observer);
        }
    }

    // Attaches the observer to its group, or removes it, depending on the features in use.
    private void ObserveLocked(LocalGroup group, GroupObserver observer)
    {
        KeyspaceEventClasses classes = Notifier.Classes;
        group.Events.Observer = _isObservingForWatches || classes.IsEnabled ? observer : null;
        group.Events.ReportCreationsTo(classes.IsEnabled && classes.Has(KeyspaceEventClasses.NewKey) ? observer : null);
    }

    private sealed class GroupObserver(KeyEventHub hub, LocalGroup group) : IKeyObserver
    {
        public void OnChanged(ReadOnlySpan<byte> key, KeyChange change)
        {
            hub.Notifier.Notify(group.Name, change, key);
            bool isWatched = hub.ActiveListener is not null || hub.Grantor.IsActive;
            if (isWatched && change is not KeyChange.Created) OnCommitted([new CacheKey(key.ToArray())], origin: 0);
        }

        public void OnCommitted(ReadOnlySpan<CacheKey> keys, ulong origin)
        {
            hub.ActiveListener?.OnKeysChanged(group.Name, keys, origin);
            if (hub.Grantor.IsActive) hub.Grantor.OnKeysChanged(group.Name, keys, origin);
        }

        public void OnInvalidated()
        {
            hub.ActiveListener?.OnGroupChanged(group.Name);
            if (hub.Grantor.IsActive) hub.Grantor.OnGroupChanged(group.Name);
        }
    }
}
