using System.Runtime.InteropServices;
using Pinyon.KeyEvents;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Tracking;

/// <summary>
/// Remembers which of this node's clients have read which keys, watches those keys at their owners, and passes their
/// changes to the clients as invalidations.
/// </summary>
/// <remarks>
/// A key is recorded before it is read, and never leaves the table without an invalidation. Whenever this node cannot
/// be sure to learn of a change, it invalidates at once.
/// </remarks>
internal sealed class ClientTracker : IWatchListener
{
    /// <summary>The default of <see cref="MaxKeys"/>, as in Redis.</summary>
    public const long DefaultMaxKeys = 1_000_000;

    /// <summary>The memory of a tracked key apart from its bytes: its table entry, its objects and its task.</summary>
    private const int BytesPerKey = 320;

    private readonly OrderedLock _lock = new(LockRank.Subscribers);
    private readonly PinyonNode _node;
    private readonly WatchTable<TrackedKey> _keys = new(BytesPerKey);

    /// <summary>The clients by session ID. The table refers to IDs, so that it keeps no closed session alive.</summary>
    private readonly Dictionary<long, TrackingClient> _clients = [];
    private readonly Dictionary<CacheKey, TrackedPrefix> _prefixes = [];
    private readonly MemoryBudget _prefixPermits = new(KeyWatcher.MaxPrefixes);
    private volatile bool _isActive;
    private long _maxKeys = DefaultMaxKeys;
    private long _items;

    public ClientTracker(PinyonNode node)
    {
        _node = node;
        node.Api.KeyEvents.Watcher.Listener = this;
    }

    public bool IsActive => _isActive;

    /// <summary>The maximum number of tracked keys, or 0 if only their memory is limited.</summary>
    public long MaxKeys
    {
        get => Volatile.Read(ref _maxKeys);
        set
        {
            using (_lock.Enter())
            {
                _maxKeys = value;
                EvictExcessLocked();
            }
        }
    }

    public TrackingStatistics Statistics
    {
        get
        {
            using (_lock.Enter()) return new TrackingStatistics(_clients.Count, _keys.Count, _items, _prefixes.Count);
        }
    }

    /// <summary>Turns tracking on for a client, or changes its options. Prefixes can only be added.</summary>
    /// <param name="client">The tracking state of the client's connection.</param>
    /// <param name="options">The new options.</param>
    /// <param name="watching">A task that completes when the owners watch the prefixes.</param>
    /// <returns>False if the node or the client's token would have too many prefixes.</returns>
    public bool TryEnable(TrackingClient client, TrackingOptions options, out Task watching)
    {
        watching = Task.CompletedTask;
        _node.Api.KeyEvents.EnableWatches();
        using (_lock.Enter())
        {
            FairShare share = _prefixPermits.GetShare(client.Session.TokenId);
            if (!share.TryReserve(options.Prefixes.Except(_prefixes.Keys).Count())) return false;

            client.Options = options;
            client.IsRedirectBroken = false;
            _clients[client.Session.Id] = client;
            _isActive = true;
            foreach (CacheKey prefix in options.Prefixes)
            {
                _prefixes.TryAdd(prefix, new TrackedPrefix([], share));
                _prefixes[prefix].Clients.Add(client);
            }

            if (options.IsBroadcast) watching = _node.Api.KeyEvents.Watcher.WatchPrefixesAsync(_prefixes.Keys);
            return true;
        }
    }

    /// <summary>Turns tracking off for a client.</summary>
    public void Remove(TrackingClient client)
    {
        using (_lock.Enter())
        {
            if (!_clients.Remove(client.Session.Id)) return;

            int prefixCount = _prefixes.Count;
            foreach (CacheKey prefix in client.Options.Prefixes)
            {
                (HashSet<TrackingClient> clients, FairShare share) = _prefixes[prefix];
                if (!clients.Remove(client) || clients.Count > 0) continue;
                _prefixes.Remove(prefix);
                share.Release(1);
            }

            if (_prefixes.Count != prefixCount) _ = _node.Api.KeyEvents.Watcher.WatchPrefixesAsync(_prefixes.Keys);
            _isActive = _clients.Count > 0;
            if (!_isActive) ForgetLocked(group: null);
        }
    }

    /// <summary>Records that a client is about to read keys. Read them only after the task has completed.</summary>
    public ValueTask TrackAsync(TrackingClient client, DataCommand command, CommandArguments arguments)
    {
        // Getting the group creates the storage of a database at its first use.
        string group = _node.GetGroup(client.Session.GroupName).Name;
        HashSet<Task>? watches = null;
        for (int i = 0; i < command.CountKeys(arguments); i++)
        {
            // Copy one key at a time. Only the table and the queues of watch requests, which are bounded, retain keys.
            var key = new CacheKey(command.GetKey(arguments, i).ToArray());
            Task watch;
            using (_lock.Enter()) watch = TrackLocked(client, group, key);
            if (!watch.IsCompleted) (watches ??= []).Add(watch);
        }

        return watches is null ? default : new ValueTask(Task.WhenAll(watches));
    }

    public void OnKeysChanged(string group, ReadOnlySpan<CacheKey> keys, ulong origin)
    {
        using (_lock.Enter())
        {
            foreach (CacheKey key in keys) InvalidateLocked(group, key, origin);
            if (_prefixes.Count > 0 && IsDatabase(group)) BroadcastLocked(group, keys, origin);
        }
    }

    public void OnGroupChanged(string group)
    {
        using (_lock.Enter())
        {
            ForgetLocked(group);
            InvalidateAllLocked(client => client.Options.IsBroadcast
                ? IsDatabase(group) && MayRead(client, group)
                : client.CachedGroups.Contains(group));
        }
    }

    public void OnWatchesLost()
    {
        using (_lock.Enter())
        {
            ForgetLocked(group: null);
            InvalidateAllLocked(static client => client.Options.IsBroadcast || client.CachedGroups.Count > 0);
        }
    }

    public void OnPrefixChangesMissed()
    {
        using (_lock.Enter()) InvalidateAllLocked(static client => client.Options.IsBroadcast);
    }

    private static bool MayRead(TrackingClient client, string group) =>
        client.Session.Grant?.AllowsGroup(group, RespPermissions.Read) is true;

    private static bool IsOwnWrite(TrackingClient client, ulong origin) =>
        client.Options.IsNoLoop && client.IsWriting(origin);

    private bool IsDatabase(string group) => _node.Api.Databases.FindNumber(group) is not null;

    private Task TrackLocked(TrackingClient client, string group, CacheKey key)
    {
        client.CachedGroups.Add(group);
        TrackedKey tracked = _keys.TryGet(group, key, out TrackedKey? existing) ? existing : new TrackedKey();
        long id = client.Session.Id;
        if (!tracked.ClientIds.AsSpan().Contains(id))
        {
            long[] ids = [.. tracked.ClientIds.Where(_clients.ContainsKey), id];
            _items += ids.Length - tracked.ClientIds.Length;
            tracked.ClientIds = ids;
        }

        if (existing is null)
        {
            _keys.Add(group, key, tracked);
            tracked.Watch = WatchAsync(group, key);
        }

        EvictExcessLocked();
        return tracked.Watch;
    }

    private async Task WatchAsync(string group, CacheKey key)
    {
        if (await _node.Api.KeyEvents.Watcher.WatchAsync(group, key)) return;
        using (_lock.Enter()) InvalidateLocked(group, key, origin: 0);
    }

    private void EvictExcessLocked()
    {
        if (_maxKeys > 0 && _keys.Count > _maxKeys) EvictLocked(minCount: (int)(_keys.Count - _maxKeys));
        while (_keys.Bytes + (_items * sizeof(long)) > _node.Api.MemoryPlan.WatchedKeyBytes) EvictLocked(minCount: 1);
    }

    private void EvictLocked(int minCount)
    {
        foreach ((string group, CacheKey key) in _keys.ChooseVictims(minCount)) InvalidateLocked(group, key, origin: 0);
    }

    private void InvalidateLocked(string group, CacheKey key, ulong origin)
    {
        if (!_keys.Remove(group, key, out TrackedKey? tracked)) return;
        _items -= tracked.ClientIds.Length;
        foreach (long id in tracked.ClientIds)
        {
            TrackingClient? client = _clients.GetValueOrDefault(id);
            if (client is not { Options.IsBroadcast: false } || IsOwnWrite(client, origin)) continue;
            client.Invalidate((group, [key]));
        }
    }

    // Sends one invalidation for each prefix, as Redis does.
    private void BroadcastLocked(string group, ReadOnlySpan<CacheKey> keys, ulong origin)
    {
        foreach ((CacheKey prefix, (HashSet<TrackingClient> clients, _)) in _prefixes)
        {
            List<CacheKey>? matches = null;
            foreach (CacheKey key in keys)
            {
                if (key.Bytes.Span.StartsWith(prefix.Bytes.Span)) (matches ??= []).Add(key);
            }

            if (matches is null) continue;
            foreach (TrackingClient client in clients)
            {
                if (MayRead(client, group) && !IsOwnWrite(client, origin)) client.Invalidate((group, matches));
            }
        }
    }

    // Every member reports a clear, and does so twice. CachedGroups reduces those reports to one invalidation.
    private void InvalidateAllLocked(Func<TrackingClient, bool> isAffected)
    {
        foreach (TrackingClient client in _clients.Values.Where(isAffected))
        {
            client.CachedGroups.Clear();
            client.Invalidate(change: null);
        }
    }

    private void ForgetLocked(string? group) => _keys.Clear(group, tracked => _items -= tracked.ClientIds.Length);

    /// <summary>The clients that track a prefix, and the share of the token that tracked it first.</summary>
    private sealed record TrackedPrefix(HashSet<TrackingClient> Clients, FairShare Share);

    private sealed class TrackedKey
    {
        public long[] ClientIds { get; set; } = [];

        /// <summary>Completes when the key's owner watches the key, or the key has been invalidated instead.</summary>
        public Task Watch { get; set; } = Task.CompletedTask;
    }
}

/// <summary>The size of a node's client tracking, as INFO reports it.</summary>
/// <param name="Clients">The connections that have tracking turned on.</param>
/// <param name="Keys">The tracked keys.</param>
/// <param name="Items">The pairs of a tracked key and a connection that has read it.</param>
/// <param name="Prefixes">The distinct prefixes of broadcast clients.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TrackingStatistics(int Clients, int Keys, long Items, int Prefixes);
