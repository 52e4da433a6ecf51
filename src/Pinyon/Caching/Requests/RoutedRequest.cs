using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Requests;

/// <summary>
/// The state of one caller's request while it is being routed: its items, and the outcome of each item so far.
/// </summary>
/// <param name="View">The cluster view at the start of the request.</param>
/// <param name="Operation">The operation to execute on each item.</param>
/// <param name="Items">The keys, with their values if the operation writes.</param>
/// <param name="Deadline">The time by which the whole request must complete.</param>
internal sealed record RoutedRequest(
    ClusterView View, PeerOperation Operation, PeerItem[] Items, Deadline Deadline)
{
    // A request follows a redirect even to a member that this node does not know, or knows under a different address,
    // because a peer can learn about a new member first. A malicious peer gains no data from this: it has already
    // received the request, and could have sent any reply itself. But it can make this node connect to an address of
    // its choice. A request therefore contacts only a limited number of unknown members, and their replies are never
    // stored in the near cache.

    /// <summary>
    /// The maximum number of members outside this node's view to which one request follows redirects.
    /// </summary>
    public const int MaxUnknownMembers = 64;

    private readonly ClusterView _initialView = View;
    private HashSet<Member>? _unknownMembers;
    private ImmutableHashSet<Member> _unreachableMembers = [];
    private long _writesExpireAt;
    private long _longestUploadTime;

    /// <summary>
    /// Guards <see cref="View"/>, <see cref="FirstErrors"/> and the unknown members while batches follow redirects.
    /// Most requests have no redirect, so the lock is created on demand.
    /// </summary>
    private StrongBox<OrderedLock>? _redirectLock;

    /// <summary>The shared list of item indexes for a request that has a single item.</summary>
    public static List<int> SingleIndex { get; } = [0];

    /// <summary>The shared empty list of item indexes.</summary>
    public static List<int> NoIndexes { get; } = [];

    /// <summary>
    /// The cluster view used to select targets. It is replaced with the current view before each retry.
    /// </summary>
    public ClusterView View { get; set; } = View;

    /// <summary>The deadline. It is renewed after waiting for the node's start, and to repeat a load.</summary>
    public Deadline Deadline { get; set; } = Deadline;

    /// <summary>The current outcome of each item, in the order of the items.</summary>
    public ItemOutcome[] Outcomes { get; } = new ItemOutcome[Items.Length];

    /// <summary>
    /// The error of the first attempt for each item that was retried, or null if no item was. If the retry fails too,
    /// the caller gets this error, because the first attempt of a write may have been applied.
    /// </summary>
    public CacheException?[]? FirstErrors { get; private set; }

    /// <summary>
    /// The time after which members reject all write attempts that this request has sent so far, in milliseconds on
    /// this node's monotonic clock.
    /// </summary>
    public long WritesExpireAt => Volatile.Read(ref _writesExpireAt) + Volatile.Read(ref _longestUploadTime);

    /// <summary>
    /// For a single-key read by an in-process (L1) cache: the read lease, which is the owner's time-limited permission
    /// to keep the result in that cache. Null if the result must not be cached.
    /// </summary>
    public HeldReadLease? ReadLease { get; set; }

    /// <summary>
    /// For a batch read by an in-process (L1) cache: the <see cref="ReadLease"/> of each item. Null for other requests.
    /// </summary>
    public HeldReadLease?[]? ReadLeases { get; set; }

    /// <summary>Whether the caller uses the near cache. A reader with an L1 cache of its own does not.</summary>
    public bool ReadsNearCache { get; set; } = Operation.IsNearCacheable();

    /// <summary>Awaits each batch in the router's place, to learn when a member is called and has answered.</summary>
    public Func<TargetBatch, ValueTask, ValueTask>? TrackBatchAsync { get; set; }

    /// <summary>The batches that a <see cref="FramedCall"/> has left unanswered, or null without one.</summary>
    public List<TargetBatch>? FirstBatches { get; set; }

    /// <summary>The number of redirects after which an item fails with an ownership conflict.</summary>
    public int MaxRedirects { get; set; } = int.MaxValue;

    /// <summary>
    /// Whether a large value is returned to the caller as a stream instead of being buffered. Only single-item requests
    /// use this.
    /// </summary>
    public bool StreamsLargeValue { get; init; }

    /// <summary>Whether a key stays missing if its owner has no loader, even if this node has one.</summary>
    public bool LoadsOnlyAtOwner { get; init; }

    /// <summary>The loader of the same group that waits for this load, or null.</summary>
    public PermitLender? Lender { get; set; }

    /// <inheritdoc cref="PeerHeader.LoadDepth"/>
    public ushort LoadDepth => Lender?.Depth ?? 0;

    /// <summary>Whether no item depends on the key's current entry, so that a write can be retried.</summary>
    public bool IsUnconditional
    {
        get
        {
            for (int i = 0; i < Items.Length; i++)
            {
                if (Operation.IsUnrepeatable(Items[i])) return false;
            }

            return true;
        }
    }

    /// <summary>The total length of the items' values, in bytes.</summary>
    public long ValueBytes
    {
        get
        {
            long bytes = 0;
            for (int i = 0; i < Items.Length; i++) bytes += Items[i].Length;
            return bytes;
        }
    }

    /// <summary>Raises <see cref="WritesExpireAt"/> for a write attempt that is about to be sent.</summary>
    public void RecordWriteAttempt(long expiresAt) => Atomic.Raise(ref _writesExpireAt, expiresAt);

    /// <summary>Returns true if each item is a hit, a final miss or a success at its owner.</summary>
    /// <param name="hasLoader">Whether this node can load a key for which the owner has no loader.</param>
    public bool IsAnsweredByOwners(bool hasLoader)
    {
        foreach (ref readonly ItemOutcome outcome in Outcomes.AsSpan())
        {
            bool isFinal = outcome.Result.Status is PeerStatus.Found or PeerStatus.Unchanged or PeerStatus.NotFound
                or PeerStatus.Stored or PeerStatus.Executed or PeerStatus.Removed or PeerStatus.Updated
                or PeerStatus.Ok or PeerStatus.LoadOverdue;
            if (!isFinal || outcome is not { Error: null, Rank: 0 }) return false;
            if (hasLoader && outcome.Result.IsNotLoaded) return false;
        }

        return true;
    }

    /// <summary>Counts the reads that a fallback node has served instead of the owner.</summary>
    public int CountFallbackReads() => Outcomes.Count(outcome => outcome.IsFallbackRead(Operation));

    public PeerItem[] GetItems(List<int> indexes)
    {
        if (indexes.Count == Items.Length) return Items;
        var items = new PeerItem[indexes.Count];
        for (int i = 0; i < items.Length; i++) items[i] = Items[indexes[i]];
        return items;
    }

    /// <summary>
    /// Returns the member to send an item to: the owner of the item's slot, or a fallback node while the owner is down.
    /// </summary>
    public RequestTarget GetTarget(int index)
    {
        int rank = View.ChooseTarget(Items[index].Key.Slot, out MemberLink? link);
        return new RequestTarget(link, Rank: rank);
    }

    /// <summary>Creates the batch for a single-item request.</summary>
    public static TargetBatch CreateSingleBatch(in RequestTarget target) => new(target, SingleIndex);

    /// <summary>Groups the request's items into batches by target member.</summary>
    /// <param name="getTarget">Returns the target for the item at an index, or null to skip that item.</param>
    public List<TargetBatch> CreateBatches(Func<int, RequestTarget?> getTarget)
    {
        if (Items.Length == 1) return getTarget(0) is { } target ? [CreateSingleBatch(target)] : [];

        var batches = new TargetBatchBuilder(Items);
        for (int index = 0; index < Items.Length; index++)
        {
            if (getTarget(index) is { } target) batches.Add(target, index);
        }

        return batches.Build();
    }

    /// <summary>Records the read lease of a reply for each item that the owner allows an L1 cache to keep.</summary>
    public void RecordReadLease(List<int> indexes, PeerReply reply, HeldReadLease? lease)
    {
        if (ReadLeases is null)
        {
            ReadLease = reply.Results[0].NearCacheMilliseconds > 0 ? lease : null;
            return;
        }

        for (int i = 0; i < indexes.Count; i++)
        {
            ReadLeases[indexes[i]] = reply.Results[i].NearCacheMilliseconds > 0 ? lease : null;
        }
    }

    /// <summary>Records the results of a reply as the outcomes of the items that were sent.</summary>
    /// <param name="indexes">The indexes of the items that were sent, in the order of the reply's results.</param>
    /// <param name="reply">The member's reply.</param>
    /// <param name="target">The member that sent the reply.</param>
    /// <param name="mayRetry">Whether a write that was rejected as past its deadline may be retried.</param>
    /// <returns>
    /// The indexes of the items to resend, because they did not fit in the reply or are writes that may be retried.
    /// </returns>
    public List<int> RecordReply(
        List<int> indexes, PeerReply reply, RequestTarget target, bool mayRetry)
    {
        Invariant.Assert(reply.Results.Length == indexes.Count, "The transport delivers one result for each item.");
        List<int>? pending = null;
        for (int i = 0; i < indexes.Count; i++)
        {
            ItemOutcome outcome = FailureMapper.ToOutcome(reply.Results[i], Operation, Items[indexes[i]]);
            PeerStatus status = outcome.Result.Status;
            Outcomes[indexes[i]] = outcome with { Rank = target.OutcomeRank };
            bool didNotFit = status is PeerStatus.NotSent && i > 0;
            bool isRetriableWrite = status is PeerStatus.DeadlineExceeded
                && mayRetry
                && Deadline.Remaining > TimeSpan.Zero;
            if (didNotFit || isRetriableWrite)
            {
                (pending ??= []).Add(indexes[i]);
            }
        }

        return pending ?? NoIndexes;
    }

    /// <summary>
    /// Saves an item's current error before the item is retried, unless an earlier error is already saved.
    /// </summary>
    public void SaveFirstError(int index)
    {
        FirstErrors ??= new CacheException?[Outcomes.Length];
        FirstErrors[index] ??= Outcomes[index].Error;
    }

    /// <summary>Records an error that is final for some items, so that nobody sends them again.</summary>
    public void Fail(List<int> indexes, CacheException error)
    {
        foreach (int index in indexes) Outcomes[index] = ItemOutcome.FromError(error);
    }

    /// <summary>Records a transport error. The batches of one request can call this method concurrently.</summary>
    public void RecordFailure(List<int> indexes, RequestTarget target, PeerException exception)
    {
        if (target.UnknownMember is { } unknownMember)
        {
            ImmutableInterlocked.Update(ref _unreachableMembers, members => members.Add(unknownMember));
        }

        long uploadTime = exception.WasNeverSent ? 0 : (long)Math.Ceiling(exception.UploadTime.TotalMilliseconds);
        Atomic.Raise(ref _longestUploadTime, uploadTime);
        foreach (int index in indexes)
        {
            CacheException error = FailureMapper.ToException(exception, Operation, Items[index]);
            Outcomes[index] = new ItemOutcome(default, error) { Rank = target.OutcomeRank, FailedLink = target.Link };
        }
    }

    /// <summary>
    /// Groups the redirected items of a batch into new batches, one for each member that a redirect names. If such a
    /// member has turned out to be unreachable, its items go to the member that this node would choose itself. An
    /// update that an heir has refused goes there too, if this node is taking its slot back after an outage. The
    /// batches of one request can call this method concurrently.
    /// </summary>
    /// <param name="indexes">The indexes of the batch's items.</param>
    /// <param name="currentView">The current cluster view, which may have changed since the request started.</param>
    /// <returns>The batches, or null if no item is resent.</returns>
    public List<TargetBatch>? CreateRedirectBatches(List<int> indexes, ClusterView currentView)
    {
        TargetBatchBuilder? batches = null;
        foreach (int index in indexes)
        {
            ref readonly ItemOutcome outcome = ref Outcomes[index];
            bool isUnreachable = outcome.IsRedirectTargetUnreachable(isRead: !Operation.IsWrite());
            bool isMoved = outcome is { Error: null, Result.Owner: not null };
            if (!isMoved && !isUnreachable && !IsRefusedUntilReturn(index, currentView.States)) continue;
            using (LazyInitializer.EnsureInitialized(ref _redirectLock, static () => new(new())).Value.Enter())
            {
                View = currentView;
                if (isUnreachable) SaveFirstError(index);
                RequestTarget? target = outcome.Result.Owner is { } owner && !_unreachableMembers.Contains(owner)
                    ? GetTarget(owner)?.WithFallbackRank(outcome.Result)
                    : GetTarget(index).AsRedirected();
                if (target is not null) (batches ??= new(Items)).Add(target.Value, index);
            }
        }

        return batches?.Build();
    }

    /// <summary>
    /// Returns the highest clock value that a member reported when it rejected one of these writes as too late, or 0 if
    /// none was rejected. The retry's deadline is computed from this value, because this node's hybrid logical clock
    /// does not follow a clock that is very far ahead.
    /// </summary>
    public ulong GetHighestRejectionClock(List<int> indexes)
    {
        ulong highest = 0;
        foreach (int index in indexes) highest = Math.Max(highest, Outcomes[index].Result.RejectionClock);
        return highest;
    }

    // An heir refuses the updates of this node's keys until it notices that this node is back, which usually takes
    // milliseconds. If the heir lacks its minimum of members, the update is retried until the request timeout.
    private bool IsRefusedUntilReturn(int index, SlotStates states) =>
        Outcomes[index].Result.Status is PeerStatus.UpdateRefused
        && (states.Suspended.Contains(Items[index].Key.Slot) || states.Yielded.Contains(Items[index].Key.Slot));

    private RequestTarget? GetTarget(Member owner)
    {
        if (owner.Name == View.Self.Name) return new RequestTarget(null, IsRedirected: true);
        if ((View.FindLink(owner) ?? _initialView.FindLink(owner)) is { } link)
        {
            return new RequestTarget(link, IsRedirected: true);
        }

        _unknownMembers ??= [];
        if (!_unknownMembers.Contains(owner))
        {
            if (_unknownMembers.Count >= MaxUnknownMembers) return null;
            _unknownMembers.Add(owner);
        }

        return new RequestTarget(null, owner, IsRedirected: true);
    }
}
