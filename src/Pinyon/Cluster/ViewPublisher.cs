using System.Collections.Immutable;
using Pinyon.Cluster.Leases;
using Pinyon.Cluster.Slots;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>Follows the membership and publishes a view of the cluster whenever it changes.</summary>
/// <remarks>
/// Requests keep the view with which they began; writes pass the <see cref="Gate"/>. If a snapshot does not name this
/// node, the node owns nothing and forwards everything; if it names no member that owns slots, the last view stays.
/// </remarks>
internal sealed class ViewPublisher : ILinkObserver, IAsyncDisposable
{
    // A change of members, in this order. Until 3 requests see the old view, from then on the new one:
    //
    //   1  links       those of members that stay are kept; new members get new ones, not yet connected
    //   2  changing    groups hide what they have in slots that they gain and is not what the last owner had
    //   3  publish     what fails before this undoes the change, which is tried again; after it, the rest is done,
    //                  whatever fails
    //   4  the gate    writes of slots that this node holds no more end, as applied and acknowledged or as moved
    //   5  changed     groups end the flights of those slots, and hide what they keep no longer
    //   6  leases      get other numbers if slots were given away: copies from here end with the next reply, or with
    //                  the lease
    //   7  retire      links of members that left; closed when no request of the old view can be under way
    //
    // When slots change hands, the same is done from 2 on, with the same table. One change at a time.

    private static readonly TimeSpan RetryAfter = TimeSpan.FromSeconds(1);

    /// <summary>Requests may have days, and members may come and go every minute.</summary>
    private static readonly TimeSpan LongestOfAll = TimeSpan.FromMinutes(1);

    /// <summary>How long the end of this node waits for a source that ignores its cancellation.</summary>
    private static readonly TimeSpan LongestEnd = TimeSpan.FromSeconds(5);

    private const ConfigureAwaitOptions Quietly =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private readonly IMembership _membership;
    private readonly IPeerTransport _transport;
    private readonly NodeContext _node;
    private readonly ILinkObserver _linkObserver;
    private readonly LeaseCounts _leaseCounts = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly List<MemberLink> _retired = [];
    private readonly Lock _retiring = new();
    private readonly SemaphoreSlim _changing = new(1);
    private readonly SlotState _first;
    private readonly int _replicas;
    private IReadOnlyList<IViewObserver> _observers = [];
    private ClusterView _current;
    private Task _watching = Task.CompletedTask;
    private long _changes;
    private volatile bool _isChanging;

    /// <param name="options">Name, members and transport.</param>
    /// <param name="node">This node.</param>
    /// <param name="linkObserver">Called when links open or go down.</param>
    /// <exception cref="ArgumentException">The members do not include this node.</exception>
    public ViewPublisher(PinyonNodeOptions options, NodeContext node, ILinkObserver linkObserver)
    {
        _membership = options.Membership;
        _transport = options.Transport;
        _node = node;
        _linkObserver = linkObserver;
        LongestFarewell = options.RequestTimeout < LongestOfAll ? options.RequestTimeout : LongestOfAll;
        Leases = new LeaseGrants(node.Clock, node.Time);
        MembershipSnapshot snapshot = _membership.Current ?? throw new ArgumentException(
            $"{nameof(options.Membership)} has no members: its {nameof(IMembership.Current)} is null.",
            nameof(options));
        int self = snapshot.IndexOf(options.Name);
        if (self < 0)
        {
            throw new ArgumentException($"'{options.Name}' is not among the members.", nameof(options));
        }

        Snapshot = snapshot;
        _replicas = options.Groups.Max(group => group.ReplicaCount);
        _first = options.WaitForJoin ? SlotState.Awaited : SlotState.Held;
        _current = Prepare(snapshot, snapshot.Members[self], before: null);
    }

    /// <summary>The view by which requests that begin now are served.</summary>
    public ClusterView Current => Volatile.Read(ref _current);

    /// <summary>Grows with each view, before its change has any other effect, and when a link goes down.</summary>
    public long Changes => Volatile.Read(ref _changes);

    /// <summary>The source of members.</summary>
    public IMembership Membership => _membership;

    /// <summary>The members as the source published them last, those without slots included.</summary>
    public MembershipSnapshot Snapshot { get; private set; }

    /// <summary>The last failure of the source; null if it never failed.</summary>
    public Exception? MembershipFault { get; private set; }

    /// <summary>What every write passes.</summary>
    public SlotGate Gate { get; } = new();

    /// <summary>The leases that this node has granted.</summary>
    public LeaseGrants Leases { get; }

    /// <summary>Leases that ended while copies under them were being read.</summary>
    public long LeasesLost => _leaseCounts.Lost.Value;

    /// <summary>Whether a change has begun and is not over: writes of the last view may be under way.</summary>
    public bool IsChanging => _isChanging;

    /// <summary>Links that were retired and are not closed yet.</summary>
    public int Retired
    {
        get
        {
            lock (_retiring) return _retired.Count;
        }
    }

    /// <summary>The links to all members, and to those that were members and may still hold slots.</summary>
    public IReadOnlyList<MemberLink> Holders
    {
        get
        {
            lock (_retiring) return [.. Current.Links, .. _retired.Where(link => link.State is not LinkState.Down)];
        }
    }

    /// <summary>After this, no request that began in an old view is under way.</summary>
    public TimeSpan LongestFarewell { get; }

    /// <summary>Whether this node has ended.</summary>
    public bool IsEnded => _ended.IsCancellationRequested;

    /// <summary>Begins to follow the membership.</summary>
    /// <param name="observers">Have a part in every change, in this order.</param>
    public void Start(IReadOnlyList<IViewObserver> observers)
    {
        _observers = observers;
        _watching = WatchAsync();
    }

    void ILinkObserver.Opened(MemberLink link, PeerHello hello)
    {
        _linkObserver.Opened(link, hello);
        Notice(link);
    }

    void ILinkObserver.Down(MemberLink link, PeerException reason)
    {
        Interlocked.Increment(ref _changes);
        ((ILinkObserver)this).Settled(link);   // the last time, if there was one
        _linkObserver.Down(link, reason);
        Notice(link);
    }

    void ILinkObserver.Behind(MemberLink link) => Notice(link);

    private void Notice(MemberLink link)
    {
        foreach (IViewObserver observer in _observers) observer.Noticed(link);
    }

    void ILinkObserver.Settled(MemberLink link)
    {
        foreach (IViewObserver observer in _observers) observer.Outdated(Current, link);
    }

    /// <summary>A way to a member that this view does not know, for one request; its user disposes it.</summary>
    public IPeer Connect(Member stranger) => _transport.Connect(stranger);

    public ValueTask DisposeAsync()
    {
        _ended.Cancel();
        return CloseAsync();
    }

    private async ValueTask CloseAsync()
    {
        await _watching.WaitAsync(LongestEnd, _node.TimeProvider).ConfigureAwait(Quietly);
        if (!_watching.IsCompleted) NodeLog.MembershipHangs(_node.Logger, LongestEnd);
        MemberLink[] links;
        lock (_retiring) links = [.. Current.Links, .. _retired];
        await Task.WhenAll(links.Select(link => link.RetireAsync()));
        Array.ForEach(links, link => link.Close());
    }

    private async Task WatchAsync()
    {
        while (!_ended.IsCancellationRequested)
        {
            try
            {
                // A null breaks the contract of IMembership, and is a failure of the source like an exception.
                await foreach (MembershipSnapshot? snapshot in _membership.WatchAsync(_ended.Token) ?? throw Without())
                {
                    if (_ended.IsCancellationRequested) return;   // the source may not look at its token
                    if (snapshot is null) throw Without();
                    await CatchUpAsync();
                }

                return;   // a source that never changes
            }
            catch (OperationCanceledException) when (_ended.IsCancellationRequested)
            {
                return;
            }
            catch (Exception fault)
            {
                // The source failed: the view stays as it is, and the source is asked again.
                _node.Counters.MembershipFaults.Add(1);
                MembershipFault = fault;
                NodeLog.MembershipFailed(_node.Logger, fault);
                await DelayAsync(RetryAfter);
            }
        }
    }

    private static InvalidOperationException Without() =>
        new($"The source of members returned null from {nameof(IMembership.WatchAsync)}.");

    /// <summary>Follows the source now, if it has published members that this node does not know yet.</summary>
    public async Task CatchUpAsync()
    {
        using Change change = await BeginAsync();
        ClusterView before = Current;

        // Read only now: a snapshot from before the wait may be older than the one that the last change followed.
        MembershipSnapshot snapshot = _membership.Current ?? Snapshot;
        Snapshot = snapshot;
        if (_replicas > 0) PingSuspects(snapshot);
        if (snapshot.Owners is not { } owners
            || (owners.Members.SequenceEqual(before.Members) && HasGuests(before, snapshot)))
        {
            return;
        }

        int self = snapshot.IndexOf(before.Self.Name);
        Member me = self < 0 ? before.Self : snapshot.Members[self];
        await PublishAsync(before, Prepare(snapshot, me, before));
    }

    // A replica saves what it has only if its link knows that the owner is lost, and no request may have gone there.
    private void PingSuspects(MembershipSnapshot snapshot)
    {
        foreach (Member suspect in snapshot.Members.Where(member => member.State is MemberState.Suspect))
        {
            if (Current.Find(suspect.Name) is { State: not LinkState.Down } link) _ = link.AnswersAsync();
        }
    }

    /// <summary>Gives slots other holders.</summary>
    /// <param name="next">The states after those of the current view; the same ones: there is nothing to do.</param>
    public async Task ChangeAsync(Func<ClusterView, SlotStates> next)
    {
        using Change change = await BeginAsync();
        ClusterView before = Current;
        SlotStates states = next(before);
        if (states == before.States || IsEnded) return;
        ClusterView after = before.With(states);
        foreach (IViewObserver observer in _observers) observer.Changing(before, after);
        await PublishAsync(before, after);
    }

    private async Task<Change> BeginAsync()
    {
        await _changing.WaitAsync();
        _isChanging = true;
        return new Change(this);
    }

    /// <summary>Makes the next view, and has the observers prepare for it.</summary>
    private ClusterView Prepare(MembershipSnapshot snapshot, Member self, ClusterView? before)
    {
        // Alone, a member owns all slots, whatever its weight.
        MembershipSnapshot owners = snapshot.Owners
            ?? new MembershipSnapshot([new Member(self.Name, $"{self.Address}") { Instance = self.Instance }]);
        List<MemberLink> made = [];
        _node.Self = self;
        try
        {
            var slots = SlotTable.Of(owners);
            ImmutableArray<MemberLink?> links = [.. owners.Members.Select(
                member => member.Name == self.Name ? null : LinkTo(member, before, made))];
            ImmutableArray<MemberLink> guests =
                [.. GuestsOf(snapshot, self).Select(member => LinkTo(member, before, made))];
            int place = owners.IndexOf(self.Name);
            SlotStates states = before?.Follow(slots, place, _replicas) ?? new SlotStates(slots, place, _first);
            var after = new ClusterView(self, slots, links, guests, states)
            {
                News = _membership is StaticMembership ? null : new NewsWait(_node.Time, LongestFarewell),
            };
            foreach (IViewObserver observer in _observers) observer.Changing(before!, after);
            return after;
        }
        catch
        {
            // Nothing of it was published; the next attempt makes links of its own.
            made.ForEach(link => link.Close());
            throw;
        }
    }

    private static IEnumerable<Member> GuestsOf(MembershipSnapshot snapshot, Member self) =>
        snapshot.Guests.Where(member => member.Name != self.Name);

    private static bool HasGuests(ClusterView view, MembershipSnapshot snapshot)
    {
        Member[] guests = [.. GuestsOf(snapshot, view.Self)];
        return guests.Length == view.Guests.Length
            && Array.TrueForAll(guests, member => view.Find(member.Name)?.Serves(member) == true);
    }

    private MemberLink LinkTo(Member member, ClusterView? before, List<MemberLink> made)
    {
        MemberLink? known = before?.Find(member.Name);
        if (known?.Serves(member) == true) return known;
        var link = new MemberLink(member, _transport, Leases.Add(member.Name), _leaseCounts, _node, this);
        made.Add(link);
        if (known is not null) link.Succeed(known);
        else link.IsJoining = before is not null;
        return link;
    }

    private async ValueTask PublishAsync(ClusterView before, ClusterView after)
    {
        MemberLink[] left = [.. before.Links.Except(after.Links)];
        lock (_retiring) _retired.AddRange(left);   // first: what is for all members is for them too
        Volatile.Write(ref _current, after);
        Interlocked.Increment(ref _changes);   // also a barrier for SlotGate: publish before looking at the counts
        SlotSet moved = before.Mine - after.Mine;
        await Gate.CloseAsync(moved);
        foreach (IViewObserver observer in _observers)
        {
            try
            {
                observer.Changed(before, after);
            }
            catch (Exception fault)
            {
                NodeLog.ChangeFailed(_node.Logger, fault);
            }
        }

        if (!moved.IsEmpty) Leases.Renumber();
        foreach (MemberLink link in left) _ = RetireAsync(link);
    }

    // Requests that began in an old view may still be under way to a member that left: they end within their time. And
    // it holds its slots until it has given them away, so what is for all members is for it too. If it comes and goes
    // again and again, its last link is enough for that.
    private async Task RetireAsync(MemberLink link)
    {
        Task ended = link.RetireAsync(Current.Find(link.Member.Name));
        do
        {
            await DelayAsync(LongestFarewell);
        }
        while (!IsEnded && IsLast(link) && await link.HasSlotsAsync(LongestFarewell));

        try
        {
            await ended;
        }
        finally
        {
            link.Close();
            lock (_retiring) _retired.Remove(link);
        }
    }

    private bool IsLast(MemberLink link)
    {
        lock (_retiring)
        {
            return Current.Find(link.Member.Name) is null
                && _retired.FindLast(other => other.Member.Name == link.Member.Name) == link;
        }
    }

    /// <summary>Waits, or ends at once when the node ends.</summary>
    public async Task DelayAsync(TimeSpan time) =>
        await Task.Delay(time, _node.TimeProvider, _ended.Token).ConfigureAwait(Quietly);

    /// <summary>A change that is under way; the next one begins when it ends.</summary>
    private readonly struct Change(ViewPublisher views) : IDisposable
    {
        public void Dispose()
        {
            views._isChanging = false;
            views._changing.Release();
        }
    }
}
