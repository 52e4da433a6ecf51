using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>Serves a group's get and load requests, and bounds the memory of a reply to another member.</summary>
/// <param name="group">The group to read from.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class ReadHandler(LocalGroup group, ViewPublisher views, NodeContext node)
{
    /// <summary>
    /// The upper bound on the time that a caller waits for a load, which keeps the timeout within the range of timers.
    /// </summary>
    private static readonly TimeSpan MaxLoadWait = TimeSpan.FromDays(1);

    // The size of a reply is bounded, however large the values are. Values are copied into the reply until it is full.
    // The remaining items get the status "not sent", and the requesting member asks for them again. A value that is too
    // large to copy is streamed from the store, but only if it is the first item. Every reply therefore answers at
    // least its first item, so repeated requests always make progress.

    /// <summary>The size of the largest value that is copied into a reply to a batch, in bytes.</summary>
    private const int MaxBatchValueBytes = 1 << 20;

    /// <summary>The reservation for each large loaded value that replies share.</summary>
    private readonly ConditionalWeakTable<FoundLoad, SharedReservation> _reservations = [];

    /// <summary>
    /// Looks up the requested keys, loads the missing keys if the request is a load, and returns the results with the
    /// message budget that they occupy.
    /// </summary>
    public async ValueTask<OperationResults> HandleAsync(
        PeerRequest request, Caller caller, CancellationToken cancellationToken)
    {
        HashSet<CacheKey>? locked = group.Gate.IsEmpty ? null : await WaitForCommitsAsync(request);
        ClusterView view = views.Current;
        var reply = new ReplyBuilder(request.Items.Length, caller.MaxReplyBytes);
        BudgetReservation share = BudgetReservation.None;
        try
        {
            // 1. Look up the keys in the local store. If the reply is about to grow beyond a small size, first reserve
            //    memory for it in the message budget, which limits the total size of large replies.
            long maxReplyBytes = caller.IsLocal ? long.MaxValue : MemoryBudget.MaxUncountedBytes;
            int maxValueBytes = caller.StreamsLargeValue ? PeerResult.MaxInlineValueLength : int.MaxValue;
            bool mayReserveBudget = request.Items.Length > 1;
            bool postponesLoads = ShouldPostponeLoads(view, request);
            bool isFirstGranted = false;
            var slice = new RequestTimeSlice(request, node.TimeProvider);
            while (reply.NextIndex < reply.Results.Length)
            {
                group.KeyReader.Prefetch(request.Items, reply.NextIndex);
                if (locked?.Contains(request.Items[reply.NextIndex].Key) is true)
                {
                    reply.Add(new PeerResult(PeerStatus.Locked));
                    continue;
                }

                bool isGranted = false;
                PeerResult? result = reply.Bytes > maxReplyBytes
                    ? new PeerResult(PeerStatus.NotSent)
                    : Lookup(view, request, caller, reply.NextIndex, maxValueBytes, postponesLoads, out isGranted);
                if (reply.NextIndex == 0) isFirstGranted = isGranted;
                if (mayReserveBudget && result is { Status: PeerStatus.NotSent })
                {
                    mayReserveBudget = false;
                    share = await caller.ReserveAsync(
                        Caller.MaxPeerReplyBytes + MaxBatchValueBytes, request.BudgetTimeout, cancellationToken)
                        ?? share;
                    if (share != BudgetReservation.None)
                    {
                        maxReplyBytes = caller.MaxReplyBytes;
                        maxValueBytes = MaxBatchValueBytes;
                    }

                    continue;
                }

                reply.Add(result);
                if (slice.IsDueAfter(reply.NextIndex) && await RequestTimeSlice.YieldAsync(cancellationToken))
                {
                    throw new OperationCanceledException(cancellationToken);
                }
            }

            // 2. If the first value was too large to be copied into the reply, stream it from the store instead.
            if (reply.Results[0].Status is PeerStatus.NotSent)
            {
                reply.SetFirst(await OpenFirstAsync(request, caller, isFirstGranted, cancellationToken));
            }

            // 3. Load the missing keys.
            if (reply.Missing is { } missing)
            {
                if (request.Header.FallbackRank > 0) FallbackWritePolicy.StartProbingPredecessors(view, request);
                share.Dispose();
                FlightWaiter[] waiters = await LoadAsync(request, missing, cancellationToken);
                reply.AddLoaded(missing, ToLoadResults(request, caller, missing, waiters));
                share = await ReserveLoadedAsync(request, caller, reply, waiters[0], cancellationToken)
                    ?? reply.RejectValues();
            }

            share.ShrinkTo(reply.Bytes);
            return new(reply.Results, share);
        }
        catch
        {
            share.Dispose();
            throw;
        }
    }

    /// <summary>Lets the caller of a completed write keep the written entry in its L1 cache, as a get would.</summary>
    public PeerResult GrantWrittenCopy(Caller caller, in PeerItem item, in PeerResult result)
    {
        if (result.Status is not PeerStatus.Stored || !TryGrant(caller, item)) return result;
        long maxLifetime = group.KeyReader.GetCopyLifetime(item.Key, result.Version);
        return result with { NearCacheMilliseconds = GrantLifetime(caller, item, maxLifetime) };
    }

    // Waits for the transactions that another client may already have seen at another owner. A transaction that locks
    // a key later is concurrent with this read, so the read may precede it. Returns the keys that stayed locked.
    private async ValueTask<HashSet<CacheKey>?> WaitForCommitsAsync(PeerRequest request)
    {
        HashSet<CacheKey>? locked = null;
        Deadline deadline = group.Gate.CreateDeadline(request.Header);
        PeerItem[] blocked = Array.FindAll(request.Items, item => group.Gate.BlocksRead(item.Key.Hash));
        foreach (PeerItem item in blocked)
        {
            PeerResult waited = await group.Gate.RunInTurnAsync(item, deadline, static () => default);
            if (waited.Status is PeerStatus.Locked) (locked ??= []).Add(item.Key);
        }

        return locked;
    }

    // A reply waits for its loads. If it also redirects a key to another member, that key's load could start only after
    // them. The missing keys then get TryAgain instead, and come back in a request of their own. That excludes a
    // request to a fallback node, because the new request would lack the rank.
    private bool ShouldPostponeLoads(ClusterView view, PeerRequest request)
    {
        if (!group.HasLoader || request is not { Operation: PeerOperation.Load, Header.FallbackRank: 0 }) return false;
        foreach (ref readonly PeerItem item in request.Items.AsSpan())
        {
            bool isMoved = view.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved);
            if (isMoved && moved.Status is PeerStatus.Moved) return true;
        }

        return false;
    }

    // Loads all missing keys in one call, so that a batch loader receives them together. The keys are always loaded on
    // this node and never requested from another member, so two members that each consider the other to be the owner
    // cannot deadlock. A key that must be loaded again after its slot has moved is redirected.
    private async ValueTask<FlightWaiter[]> LoadAsync(
        PeerRequest request, List<int> indexes, CancellationToken cancellationToken)
    {
        Predicate<CacheKey> isServed = key => !views.Current.ShouldRedirect(key.Slot, request.Header, out _);
        FlightWaiter[] waiters = [.. indexes.Select(index => CreateWaiter(request.Items[index]))];
        var timeout = TimeSpan.FromMilliseconds(Math.Min(request.Header.WaitMilliseconds, int.MaxValue));
        await group.Loader!.LoadAsync(waiters, timeout < MaxLoadWait ? timeout : MaxLoadWait, cancellationToken);
        return waiters;

        FlightWaiter CreateWaiter(PeerItem item) => new(item.Key, item.ReadOptions is { IsPrivate: true }, isServed)
        {
            Depth = request.Header.LoadDepth,
            Nesting = item.ReadOptions?.Nesting ?? LoadNesting.None,
            PresentedTicket = item.ReadOptions?.LoadTicket ?? 0,
        };
    }

    private PeerResult[] ToLoadResults(PeerRequest request, Caller caller, List<int> indexes, FlightWaiter[] waiters) =>
    [
        .. indexes.Zip(waiters, (index, waiter) =>
            GrantLoadedCopy(caller, request.Items[index], waiter.Flight, ToLoadResult(request, index, waiter))),
    ];

    // The key may have changed since its load was stored. So, like a hit, this registers the copy and then reads the
    // entry. It grants the copy only if that entry is still the loaded one.
    private PeerResult GrantLoadedCopy(Caller caller, in PeerItem item, Flight? flight, in PeerResult result)
    {
        bool isWholeValue = result is { Status: PeerStatus.Found, Metadata: null };
        bool isNegative = result.Status is PeerStatus.NotFound && item.IsForL1;
        bool canCopy = caller.ReadLease is not null && (isWholeValue || isNegative);
        if (!canCopy || flight is not { IsStored: true }) return result;
        if (group.KeyReader.IsMissing(item.Key) || !TryGrant(caller, item)) return result;

        EntryHeader entry = group.KeyReader.Peek(item.Key);
        bool isUnchanged = isNegative
            ? entry.State is EntryState.NegativeHit && entry.Version == flight.Version
            : entry.VisibleVersion == result.Version;
        if (!isUnchanged || entry.IsExpired) return result;

        PeerResult copy =
            isNegative ? DescribeNegative(entry) : result with { NearCacheMilliseconds = entry.GetCopyLifetime() };
        return WithGrant(caller, item, copy, isGranted: true);
    }

    private PeerResult ToLoadResult(PeerRequest request, int index, FlightWaiter waiter)
    {
        if (waiter.IssuedTicket != 0)
        {
            TimeSpan extension = waiter.Flight?.Call?.Extension ?? TimeSpan.Zero;
            if (waiter.Flight is { IsMerged: true }) extension += group.Options.LoadTimeout;
            double timeout = group.LoadLeases.LoadTimeoutMilliseconds + extension.TotalMilliseconds;
            var load = new RunningLoad(waiter.IssuedTicket, (uint)timeout);
            return new PeerResult(PeerStatus.LoadRunning) { Detail = load };
        }

        PeerItem item = request.Items[index];
        LoadOutcome? outcome = waiter.Outcome;
        if (outcome is FoundLoad { CacheStatus.IsStale: true })
        {
            group.Analyzer.Record(item.Key.Bytes.Span, Tally.StaleAnswers);
        }

        if (outcome is NotFoundLoad) return CreateMiss(item);
        if (outcome is not null) return PeerResultMapper.ToResult(outcome).Trim(item.ReadOptions);
        node.Counters.Redirects.Add(1);
        return views.Current.CreateRedirect(item.Key.Slot, request.Header);
    }

    // Counts the loaded values against the budget for replies until the reply has been sent. All waiters for a large
    // value stream it from the store, or else share the loader's array, which is counted once.
    private async ValueTask<BudgetReservation?> ReserveLoadedAsync(
        PeerRequest request, Caller caller, ReplyBuilder reply, FlightWaiter waiter, CancellationToken token)
    {
        if (!caller.StreamsLargeValue || reply.Results is not [{ Length: > PeerResult.MaxInlineValueLength } large])
        {
            return await caller.ReserveAsync(reply.Bytes, request.BudgetTimeout, token);
        }

        if (group.KeyReader.TryOpenVersion(request.Items[0].Key, large.Version, large.Value.Length) is { } stream)
        {
            reply.Results[0] = large with { Value = default, Stream = stream };
            waiter.Flight?.ReleaseValue();
            return BudgetReservation.None;
        }

        if (caller.Budget is not { } budget) return BudgetReservation.None;
        SharedReservation shared =
            _reservations.GetValue((FoundLoad)waiter.Outcome!, loaded => new(budget, loaded.Value.Length));
        return await shared.JoinAsync(request.BudgetTimeout);
    }

    // Returns null if the entry has disappeared meanwhile, and must be loaded.
    private async ValueTask<PeerResult?> OpenFirstAsync(
        PeerRequest request, Caller caller, bool isGranted, CancellationToken cancellationToken)
    {
        PeerItem item = request.Items[0];
        (PeerResult opened, EntryHeader entry) = await group.KeyReader.OpenAsync(item, cancellationToken);

        // The slot can have migrated, and lost its entries here, while the read waited for a pin.
        if (entry.IsMissing && views.Current.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved))
        {
            return moved;
        }

        bool canCopy = item.IsForL1 || entry.Type is EntryType.String;
        return ToResult(caller, request, item, entry, opened, isGranted && canCopy);
    }

    private PeerResult? Lookup(
        ClusterView view,
        PeerRequest request,
        Caller caller,
        int index,
        int maxValueBytes,
        bool postponesLoads,
        out bool isGranted)
    {
        isGranted = false;
        ref readonly PeerItem item = ref request.Items[index];
        CacheKey key = item.Key;
        if (view.ShouldRedirect(key.Slot, request.Header, out PeerResult moved))
        {
            node.Counters.Redirects.Add(1);
            return moved;
        }

        bool loadsNow = group.HasLoader && request.Operation is PeerOperation.Load && !postponesLoads;
        if (item.ReadOptions is { } read)
        {
            // The earlier request of a caller that continues its wait has counted the miss.
            if (read.LoadTicket != 0 && loadsNow) return null;
            if (read.IsLoadOverdue && group.LoadResults.IsRefreshDue(key))
            {
                group.Origin.RecordFailure(key.Hash, isSlow: true);
            }
        }

        // If the requester may cache this key, record that before reading the store. A concurrent write is then certain
        // to find the record and invalidate the requester's copy (see TrackingTable). A load would invalidate it too,
        // so a missing key is recorded only after its load.
        bool awaitsLoad = loadsNow && caller.ReadLease is not null && group.KeyReader.IsMissing(key);
        isGranted = !awaitsLoad && TryGrant(caller, item);
        if (group.KeyReader.CheckUnchanged(item) is { } unchanged) return WithGrant(caller, item, unchanged, isGranted);
        LookupOptions options = postponesLoads ? LookupOptions.NeedsEntry : LookupOptions.None;
        PeerResult result = group.KeyReader.Read(item, maxValueBytes, options, out EntryHeader entry);
        if (result.Status is PeerStatus.NotSent) return result;
        if (postponesLoads && entry.IsMissing) return new PeerResult(PeerStatus.TryAgain, Owner: view.Self);
        return ToResult(caller, request, item, entry, result, isGranted);
    }

    private bool TryGrant(Caller caller, in PeerItem item)
    {
        if (caller.ReadLease is not { } readLease || group.NearCache is not { } nearCache) return false;
        if (!nearCache.TryGrant(readLease, item.Key, GetRequestedGrant(item))) return false;

        // Check the slot last: a migration that seals it afterwards finds the record, and invalidates the copy. A
        // fallback node that has not taken the slot over grants nothing.
        return views.Current.ServedSlots.Contains(item.Key.Slot);
    }

    private GrantReason GetRequestedGrant(in PeerItem item)
    {
        if (item.IsForL1 && group.KeyReader.Contains(item.Key)) return GrantReason.L1;
        bool isUnchanged = item.ReadOptions is { WantedVersion: not 0 and var version }
            && group.KeyReader.GetCopyLifetime(item.Key, version) > 0;
        return isUnchanged ? GrantReason.RepeatedRead : GrantReason.None;
    }

    // A caller on this node needs no grant for its L1 cache, because it sees the key's changes directly.
    private PeerResult WithGrant(Caller caller, in PeerItem item, in PeerResult result, bool isGranted)
    {
        if (caller.IsLocal) return result;
        if (result is { Length: > PeerResult.MaxInlineValueLength, NearCacheMilliseconds: > 0 })
        {
            group.NearCache?.RecordLargeRead(item.Key.Hash, result.Length);
        }

        if (!isGranted) return result with { NearCacheMilliseconds = 0 };

        PeerResult granted = group.KeyReader.AddTags(item.Key, result);
        return granted with { NearCacheMilliseconds = GrantLifetime(caller, item, granted.NearCacheMilliseconds) };
    }

    private long GrantLifetime(Caller caller, in PeerItem item, long maxLifetime) => item.IsForL1
        ? group.NearCache!.ExtendGrant(caller.ReadLease!, item.Key, maxLifetime)
        : Math.Min(maxLifetime, ExpirationPolicy.MaxNearCacheLifetime);

    /// <summary>Returns the result of a lookup, or null if this node must load the key.</summary>
    private PeerResult? ToResult(
        Caller caller, PeerRequest request, in PeerItem item, in EntryHeader entry, in PeerResult read, bool isGranted)
    {
        if (entry.IsMissing && item.WantsLoadLease)
        {
            LoadLeaseGrant? lease = group.LoadLeases.TryGrant(item.Key, request.SendingMember);
            if (lease is not null) group.NearCache?.Invalidator.InvalidateBeforeLoad(item.Key);
            return new PeerResult(PeerStatus.NotFound) { Detail = lease };
        }

        if (entry.IsRefreshDue && ShouldCallerRefresh(item.Key))
        {
            return read with { IsNotLoaded = true, NearCacheMilliseconds = 0 };
        }

        bool isLoad = request.Operation is PeerOperation.Load;
        if (!isLoad || entry.State is EntryState.Found) return WithGrant(caller, item, read, isGranted);
        if (!entry.IsMissing && item.IsForL1) return WithGrant(caller, item, DescribeNegative(entry), isGranted);
        if (!entry.IsMissing) return CreateMiss(item);
        if (group.HasLoader) return null;
        return CreateMiss(item) with { IsNotLoaded = true, CacheStatus = entry.CacheStatus };
    }

    // An L1 cache may keep a loader's "not found" like a value, so it needs the version and the life of that entry.
    private static PeerResult DescribeNegative(in EntryHeader entry) => new(PeerStatus.NotFound, Version: entry.Version)
    {
        NearCacheMilliseconds = (entry with { State = EntryState.Found }).GetCopyLifetime(),
    };

    private PeerResult CreateMiss(in PeerItem item) =>
        new(PeerStatus.NotFound, Version: group.KeyReader.GetMissVersion(item.Key.Hash));

    private bool ShouldCallerRefresh(in CacheKey key) =>
        !group.HasLoader && !group.LoadLeases.IsHeld(key) && group.Origin.AllowsReload(key.Hash);

    /// <summary>
    /// Collects the results for one read request, and tracks their size and the keys that must be loaded.
    /// </summary>
    private sealed class ReplyBuilder(int count, long maxBytes)
    {
        public PeerResult[] Results { get; } = new PeerResult[count];

        /// <summary>The index of the next item to look up.</summary>
        public int NextIndex { get; private set; }

        /// <summary>The total size of the values that have been copied into the results, in bytes.</summary>
        public long Bytes { get; private set; }

        /// <summary>The indexes of the items that must be loaded, or null if there are none.</summary>
        public List<int>? Missing { get; private set; }

        /// <summary>
        /// Appends the result for the next item. If the first item is too large to copy, all other items are marked as
        /// "not sent".
        /// </summary>
        /// <param name="result">The lookup result, or null if the item must be loaded.</param>
        public void Add(in PeerResult? result)
        {
            if (result is { } known) Set(NextIndex, known);
            else (Missing ??= []).Add(NextIndex);
            bool isLarge = NextIndex++ == 0 && result is { Status: PeerStatus.NotSent };
            if (isLarge) SkipRemaining();
        }

        /// <summary>
        /// Replaces the first result after a large value was opened. Null means that the entry has disappeared
        /// meanwhile and must be loaded.
        /// </summary>
        public void SetFirst(in PeerResult? result)
        {
            if (result is { } known) Set(0, known);
            else Missing = [0];
        }

        public void Set(int index, in PeerResult result)
        {
            Results[index] = result;
            Bytes += result.Bytes + (result.ContentType?.Length ?? 0);
        }

        /// <summary>
        /// Stores the results of the loads. Once the reply is full, the remaining items are marked as "not sent".
        /// </summary>
        public void AddLoaded(List<int> indexes, PeerResult[] loaded)
        {
            for (int i = 0; i < loaded.Length; i++)
            {
                bool isFull = indexes[i] > 0 && Bytes > maxBytes;
                Set(indexes[i], isFull ? new PeerResult(PeerStatus.NotSent) : loaded[i]);
            }
        }

        /// <summary>Marks all remaining items as "not sent", so that the sender requests them again.</summary>
        public void SkipRemaining()
        {
            while (NextIndex < Results.Length) Results[NextIndex++] = new PeerResult(PeerStatus.NotSent);
        }

        /// <summary>
        /// Replaces every result that carries a value with "busy", because the message budget has no space for the
        /// values.
        /// </summary>
        public BudgetReservation RejectValues()
        {
            for (int i = 0; i < Results.Length; i++)
            {
                bool hasValue = Results[i] is { Status: PeerStatus.Found, Value.IsEmpty: false };
                if (hasValue) Results[i] = new PeerResult(PeerStatus.Busy);
            }

            Bytes = 0;
            return BudgetReservation.None;
        }
    }
}
