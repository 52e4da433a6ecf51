using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Routes the requests that callers on this node make to one group. Sends each key directly to the member that owns it,
/// follows redirects, and fails over if that member is unreachable.
/// </summary>
internal sealed class RequestRouter(
    LocalGroup localGroup, MemoryBudget reassemblyBudget, ViewPublisher views, TimeSpan timeout, NodeContext node)
{
    // Redirects. Members can disagree about who owns a key: briefly during a membership change, or permanently if their
    // member lists differ. A member never forwards a request. It redirects the caller to the member that serves the
    // slot, which it knows from that member's slot status (see SlotStateMachine):
    //
    //   A                                    B
    //   B is the owner: send ─────────────►  not the owner: change nothing
    //   retry at C                ◄────────  "moved to C"
    //
    // While a slot changes its owner, no member serves it for a few milliseconds. The caller then keeps following
    // redirects until its deadline. A batch follows each member's redirects as soon as that member has answered, so
    // that a slow load at one member does not delay the loads of redirected keys.
    //
    // Failover. While the link to the owner is down, the next member in the slot's preference list is the fallback
    // node:
    //
    //   A                       B, the owner          C, the fallback node
    //   request ─────────────►  (killed or frozen)
    //   the link marks B as down, so no other request waits for B
    //   request ────────────────────────────────────► reads and loads at once; writes if C cannot reach B either
    //                           (recovers) ◄───────── hands back the writes that C accepted, and then the slot

    /// <summary>The initial backoff delay when members keep redirecting a request to each other.</summary>
    private static readonly TimeSpan MinRedirectDelay = TimeSpan.FromMilliseconds(1);

    private static readonly TimeSpan MaxRedirectDelay = TimeSpan.FromMilliseconds(50);

    private readonly NearCacheCoordinator? _nearCache = localGroup.NearCache;
    private readonly LocalRequestHandler _localHandler = new(localGroup, node);
    private readonly FailoverPolicy _failover = new(views, node);

    public LocalGroup LocalGroup { get; } = localGroup;

    public ClusterView View => views.Current;

    public PeerRequestSender Sender { get; } =
        new(localGroup.Name, localGroup.Counters, localGroup.NearCache, reassemblyBudget, views, node);

    /// <summary>Serves the reads and writes that need no request.</summary>
    public LocalAccessor Local { get; } = new(localGroup, views, node);

    /// <summary>Runs this node's loader for the items of a request that their owners could not load.</summary>
    public Func<RoutedRequest, CancellationToken, Task> LoadMissingAsync { private get; set; } = null!;

    /// <inheritdoc cref="Requests.WaitingRequests"/>
    public WaitingRequests WaitingRequests { get; set; }

    private StartGate StartGate => views.LocalState.StartGate;

    /// <summary>Returns the deadline for a request that starts now.</summary>
    public Deadline CreateDeadline() => Deadline.After(timeout, node.TimeProvider);

    /// <summary>Creates a request that starts now, and gives each item's key its slot in this group.</summary>
    public RoutedRequest CreateRequest(PeerOperation operation, PeerItem[] items, bool streams = false)
    {
        PeerItem.AssignSlots(items, LocalGroup.SlotMapping);
        return new RoutedRequest(views.Current, operation, items, CreateDeadline()) { StreamsLargeValue = streams };
    }

    /// <summary>
    /// Reads one key. Completes synchronously if the entry is in this node's store or near cache; otherwise sends a
    /// request to the key's owner.
    /// </summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether to call the loader on a miss.</param>
    /// <param name="streamLargeValue">Whether to return a large value as a stream instead of copying it.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    public ValueTask<CacheEntry?> ReadAsync(
        CacheKey key, bool load, bool streamLargeValue, CancellationToken cancellationToken) =>
        ReadAsync(key, load, streamLargeValue, options: null, cancellationToken);

    /// <summary>
    /// Reads one key, and lets its owner omit the bytes that <paramref name="options"/> exclude; see
    /// <see cref="CacheEntry.OmittedLength"/>.
    /// </summary>
    public ValueTask<CacheEntry?> ReadAsync(
        CacheKey key, bool load, bool streamLargeValue, PeerReadOptions? options, CancellationToken cancellationToken)
    {
        ItemMapper.ThrowIfEmpty(key);
        key = key.WithSlot(LocalGroup.SlotMapping);
        return node.Meter.StartRequest(load ? "get" : "get_if_present", LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(
                ReadCoreAsync(key, load, streamLargeValue, options, cancellationToken), ResultTags.ForEntry)
            : ReadCoreAsync(key, load, streamLargeValue, options, cancellationToken);
    }

    /// <summary>
    /// Reads one key into a buffer writer, and loads the key if it is missing. Allocates nothing if the value is small
    /// and is in this node's store or near cache.
    /// </summary>
    /// <returns>True if the key has a value.</returns>
    public ValueTask<bool> ReadAsync(CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        ItemMapper.ThrowIfEmpty(key);
        key = key.WithSlot(LocalGroup.SlotMapping);
        return node.Meter.StartRequest("get", LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(ReadCoreAsync(key, destination, cancellationToken), ResultTags.ForPresence)
            : ReadCoreAsync(key, destination, cancellationToken);
    }

    private ValueTask<bool> ReadCoreAsync(
        CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        return Local.CopyTo(key, destination) switch
        {
            LocalReadStatus.Hit => new(true),
            LocalReadStatus.Miss => new(false),
            LocalReadStatus.WrongType => ValueTask.FromException<bool>(FailureMapper.CreateWrongTypeException()),
            _ => ValueCopier.CopyAsync(
                RequestEntryAsync(new PeerItem(key), load: true, streamLargeValue: true, cancellationToken),
                destination,
                cancellationToken),
        };
    }

    private ValueTask<CacheEntry?> ReadCoreAsync(
        in CacheKey key, bool load, bool streamLargeValue, PeerReadOptions? options, CancellationToken cancellation)
    {
        var buffer = new EntryBuffer(streamLargeValue ? PeerResult.MaxInlineValueLength : int.MaxValue);
        LocalReadStatus status = Local.Read(key, load, ref buffer, out EntryHeader entry);
        if (status is LocalReadStatus.Hit) return new(ItemMapper.ToEntry(entry, buffer));
        return CompleteAsync(status, key, load, streamLargeValue, options, cancellation);
    }

    // Not inlined, so that a hit does not clear the stack space of a request.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<CacheEntry?> CompleteAsync(
        LocalReadStatus status, in CacheKey key, bool load, bool streams, PeerReadOptions? options,
        CancellationToken cancellationToken) => status switch
        {
            LocalReadStatus.Miss => default,
            LocalReadStatus.WrongType => ValueTask.FromException<CacheEntry?>(FailureMapper.CreateWrongTypeException()),
            _ => RequestEntryAsync(new(key) { ReadOptions = options }, load, streams, cancellationToken),
        };

    public ValueTask<CacheEntry?> RequestEntryAsync(
        in PeerItem item, bool load, bool streamLargeValue, CancellationToken cancellationToken)
    {
        LocalGroup.Counters.Gets.Add(1);
        PeerOperation operation = load ? PeerOperation.Load : PeerOperation.Get;
        return SendAsync(
            operation, item, streamLargeValue, static result => ItemMapper.ToEntry(result), cancellationToken);
    }

    /// <summary>Reads an entry of any type without loading it. A large value is returned as a stream.</summary>
    public ValueTask<CacheEntry?> ReadAnyTypeAsync(CacheKey key, CancellationToken token) =>
        SendAsync(PeerOperation.Get, ItemMapper.ToItem(key), streams: true, ItemMapper.ToEntryOfAnyType, token);

    /// <summary>
    /// Reads or loads an entry of any type that <see cref="Local"/> could not serve. A large value is returned as a
    /// stream.
    /// </summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<ItemOutcome> LoadAtOwnerAsync(CacheKey key, bool isRepeated, CancellationToken cancellationToken)
    {
        LocalGroup.Counters.Gets.Add(1);
        var item = new PeerItem(key) { IsRepeated = isRepeated };
        return node.Meter.StartRequest("get", LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(RouteAsync(), static outcome => ResultTags.ForPresence(outcome.IsFound))
            : RouteAsync();

        ValueTask<ItemOutcome> RouteAsync() =>
            SendAsync(
                PeerOperation.Load, item, streams: true, static result => new ItemOutcome(result), cancellationToken);
    }

    /// <summary>Executes one operation on one key at the key's owner, and returns the result.</summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<PeerResult> ExecuteAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken) =>
        node.Meter.StartRequest(operation, LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(ExecuteCoreAsync(operation, item, cancellationToken), ResultTags.ForSingle)
            : ExecuteCoreAsync(operation, item, cancellationToken);

    /// <inheritdoc cref="ExecuteAsync(PeerOperation, PeerItem, CancellationToken)"/>
    public ValueTask<PeerResult> ExecuteAsync(RoutedRequest call, CancellationToken cancellationToken) =>
        node.Meter.StartRequest(call.Operation, LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(
                RouteSingleAsync(call, static result => result, cancellationToken), ResultTags.ForSingle)
            : RouteSingleAsync(call, static result => result, cancellationToken);

    /// <summary>
    /// Executes one operation on a batch of keys with one request per owner, and returns a result or an error per item.
    /// </summary>
    public ValueTask<ItemOutcome[]> ExecuteAsync(
        PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken) =>
        ExecuteBatchAsync(CreateRequest(operation, items), cancellationToken);

    /// <inheritdoc cref="ExecuteAsync(PeerOperation, PeerItem[], CancellationToken)"/>
    public ValueTask<ItemOutcome[]> ExecuteBatchAsync(RoutedRequest call, CancellationToken cancellationToken) =>
        node.Meter.StartRequest(call.Operation, LocalGroup.Name, "_many") is { } watch
            ? watch.CompleteAsync(RouteBatchAsync(call, cancellationToken), ResultTags.ForBatch)
            : RouteBatchAsync(call, cancellationToken);

    /// <summary>Executes one operation on the items with the given indexes, in shared frames if possible.</summary>
    public ValueTask<ForwardResult> ExecuteBatchAsync(
        PeerOperation operation, BatchItem[] items, List<int> indexes, Deadline deadline, CancellationToken token)
    {
        bool isRead = operation.IsNearCacheable();
        if (isRead) LocalGroup.Counters.Gets.Add(indexes.Count);
        return node.Meter.StartRequest(isRead ? PeerOperation.Get : operation, LocalGroup.Name, "_many") is { } watch
            ? watch.CompleteAsync(ForwardAsync(operation, items, indexes, deadline, token), ResultTags.ForForward)
            : ForwardAsync(operation, items, indexes, deadline, token);
    }

    /// <summary>
    /// Executes a batch whose client may disconnect. That ends only an operation with
    /// <see cref="OperationTraits.EndsWithClient"/>, because a client may disconnect right after its writes.
    /// </summary>
    public ValueTask<ItemOutcome[]> ExecuteWhileConnectedAsync(RoutedRequest call, CancellationToken disconnected) =>
        call.Operation.Has(OperationTraits.EndsWithClient)
            ? ExecuteUntilDisconnectedAsync(call, disconnected)
            : ExecuteBatchAsync(call, CancellationToken.None);

    /// <summary>Sends an item to a given member, without redirects or failover.</summary>
    public async Task<ItemOutcome> SendToAsync(RequestTarget target, PeerOperation operation, PeerItem item)
    {
        RoutedRequest call = CreateRequest(operation, [item]);
        await SendBatchAsync(call, RoutedRequest.CreateSingleBatch(target with { Rank = 0 }), CancellationToken.None);
        return call.Outcomes[0];
    }

    private ValueTask<PeerResult> ExecuteCoreAsync(
        PeerOperation operation, in PeerItem item, CancellationToken cancellationToken)
    {
        if (!Local.TryStartWrite(operation, item, out ValueTask<PeerResult> write))
        {
            return SendAsync(operation, item, streams: false, static result => result, cancellationToken);
        }

        // A write that is waiting for replicas has been applied, so only a completed write can have a failure status.
        if (!write.IsCompletedSuccessfully) return write;
        ItemOutcome outcome = FailureMapper.ResolveStatus(new ItemOutcome(write.Result));
        return outcome.Error is { } error ? ValueTask.FromException<PeerResult>(error) : new(outcome.Result);
    }

    private async ValueTask<ItemOutcome[]> ExecuteUntilDisconnectedAsync(
        RoutedRequest call, CancellationToken disconnected)
    {
        try
        {
            return await ExecuteBatchAsync(call, disconnected);
        }
        catch (OperationCanceledException) when (disconnected.IsCancellationRequested)
        {
            return ItemOutcome.CreateGoneOutcomes(call.Items.Length);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ForwardResult> ForwardAsync(
        PeerOperation operation, BatchItem[] items, List<int> indexes, Deadline deadline, CancellationToken token)
    {
        var framed = new FramedCall(this, operation, items, indexes) { Deadline = deadline, Token = token };
        bool readsNearCache = _nearCache is not null && operation.IsNearCacheable();
        bool isFramed = UsesFrames(operation, indexes.Count) && framed.TryStart(readsNearCache);
        if (isFramed)
        {
            bool waits = !framed.IsCompleted;
            await framed;
            if (framed.IsAnswered && waits) Observe(operation, deadline, framed[0].Key, indexes.Count);
            if (framed.IsAnswered) return ForwardResult.AnsweredByFrames;
        }

        var routed = new PeerItem[indexes.Count];
        for (int i = 0; i < routed.Length; i++) routed[i] = framed[i].ToPeerItem();
        RoutedRequest call = CreateRequest(operation, routed);
        call.Deadline = deadline;
        if (isFramed) framed.HandOver(call);
        return new ForwardResult(await RouteBatchAsync(call, token));
    }

    // Executes one item, in a shared frame if possible. Applications receive the task, so it must not be pooled: they
    // may block on it or await it twice, which would hand its state to another caller.
    private ValueTask<T> SendAsync<T>(
        PeerOperation operation, in PeerItem item, bool streams, Func<PeerResult, T> convert, CancellationToken token)
    {
        OpenFrameTable.FlushWriteOf(item.Key);
        if (UsesFrames(operation, itemCount: 1))
        {
            BatchItem[] items = [new BatchItem(item, item.Key.WithSlot(LocalGroup.SlotMapping))];
            var framed = new FramedCall(this, operation, items, RoutedRequest.SingleIndex)
            {
                Deadline = CreateDeadline(),
                Token = token,
            };
            bool isRemote = !framed.View.ServedSlots.Contains(items[0].Key.Slot);
            if (isRemote && framed.TryStart(readsNearCache: false))
            {
                if (operation.IsWrite()) OpenFrameTable.RecordWrite(item.Key);
                return FinishAsync(framed, streams, convert);
            }
        }

        return RouteSingleAsync(CreateRequest(operation, [item], streams), convert, token);
    }

    private async ValueTask<T> FinishAsync<T>(FramedCall framed, bool streams, Func<PeerResult, T> convert)
    {
        await framed;
        if (framed.IsAnswered)
        {
            Observe(framed.Operation, framed.Deadline, framed[0].Key, itemCount: 1);
            return convert(framed[0].Outcome.Result);
        }

        RoutedRequest call = CreateRequest(framed.Operation, [framed[0].ToPeerItem()], streams);
        framed.HandOver(call);
        ItemOutcome outcome = (await RouteBatchAsync(call, framed.Token))[0];
        return outcome.Error is { } error ? throw error : convert(outcome.Result);
    }

    private bool UsesFrames(PeerOperation operation, int itemCount)
    {
        // A frame gains nothing for a lone item. A request that is logged or recorded needs a header of its own.
        if (itemCount == 1 && !OpenFrameTable.IsShared) return false;
        if (!Local.IsOpen || node.RequestLog.IsEnabled || NodeMeter.IsRequestRecorded) return false;
        return SharedFrame.Supports(operation);
    }

    // Routes a batch: sends each item to its owner, then resolves redirects and failures.
    private async ValueTask<ItemOutcome[]> RouteBatchAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        if (call.FirstBatches is null)
        {
            if (!StartGate.IsOpen && !await PassStartGateAsync(call, cancellationToken)) return call.Outcomes;
            LocalGroup.Invalidator.ThrowIfDisabled();
        }

        // 1. Serve the keys that are in the near cache, and deliver all other items to their owners in parallel.
        List<TargetBatch> batches = call.FirstBatches ?? PlanFirstAttempt(call);
        ValueTask sending = DeliverAsync(call, batches, redirects: 0, cancellationToken);
        bool hasWaited = !sending.IsCompleted || call.FirstBatches is not null;
        await sending;

        // 2. Finish the items that no owner has answered.
        if (!call.IsAnsweredByOwners(LocalGroup.HasLoader))
        {
            await ResolveRemainingAsync(call, cancellationToken);
            LocalGroup.Replicas.FallbackReads.Add(call.Outcomes.Count(each => each.IsFallbackRead(call.Operation)));
        }

        if (hasWaited) Observe(call);
        return call.Outcomes;
    }

    private void Observe(RoutedRequest call) =>
        Observe(call.Operation, call.Deadline, call.Items[0].Key, call.Items.Length);

    private void Observe(PeerOperation operation, in Deadline deadline, in CacheKey firstKey, int itemCount)
    {
        // A request for a load lease waits for another caller's load on purpose.
        if (!operation.IsLoadLeaseOperation()) LocalGroup.Analyzer.RecordRequest(deadline);

        // Members audit the hits that they serve, but servers do not have the loaders of their clients.
        bool isAudited = node.IsClient && operation is PeerOperation.Load;
        if (isAudited) LocalGroup.Analyzer.HitSampled?.Invoke(firstKey.Bytes.Span, itemCount);
    }

    // Sends a single item to its owner, then follows redirects and fails over as RouteBatchAsync does. The first
    // request is sent here instead of in an async helper method, because that method's state machine would add about
    // 10% to the cost of the request.
    private async ValueTask<T> RouteSingleAsync<T>(
        RoutedRequest call, Func<PeerResult, T> convertResult, CancellationToken cancellationToken)
    {
        if (!StartGate.IsOpen && !await PassStartGateAsync(call, cancellationToken))
        {
            return call.Outcomes[0].Error is { } refusal ? throw refusal : convertResult(call.Outcomes[0].Result);
        }

        LocalGroup.Invalidator.ThrowIfDisabled();
        bool hasWaited = true;
        RequestTarget target = call.GetTarget(0);
        if (node.RequestLog.IsEnabled) LogTarget(call, RoutedRequest.CreateSingleBatch(target));
        if (target.Link is { } link)
        {
            List<int> pending = RoutedRequest.SingleIndex;
            try
            {
                PeerRequestSender.SentRequest sent = Sender.CreateRequest(call, pending, target, attempts: 1);
                PeerReply reply = await link.SendAsync(sent.Request, call.Deadline.Remaining, cancellationToken);
                bool isReadyForCaller = call.StreamsLargeValue || !reply.IsStreamed;
                if (!isReadyForCaller) reply = await Sender.ReadToEndAsync(call, reply, cancellationToken);
                pending = Sender.ProcessReply(call, pending, target, sent, reply);
            }
            catch (PeerException exception)
            {
                pending = Sender.RecordFailure(call, pending, target, exception);
            }

            if (pending.Count > 0)
            {
                await Sender.SendBatchAsync(
                    call, RoutedRequest.CreateSingleBatch(target), attempts: 1, cancellationToken);
            }
        }
        else
        {
            ValueTask handling =
                _localHandler.HandleAsync(call, RoutedRequest.CreateSingleBatch(target), cancellationToken);
            hasWaited = !handling.IsCompleted;
            await handling;
        }

        if (!call.IsAnsweredByOwners(LocalGroup.HasLoader))
        {
            await FollowRedirectsAsync(call, RoutedRequest.SingleIndex, redirects: 0, cancellationToken);
            await ResolveRemainingAsync(call, cancellationToken);
        }

        if (hasWaited) Observe(call);
        ItemOutcome outcome = call.Outcomes[0];
        if (outcome.IsFallbackRead(call.Operation)) LocalGroup.Replicas.FallbackReads.Add(1);
        return outcome.Error is { } error ? throw error : convertResult(outcome.Result);
    }

    // Waits for the node's start. If the node cannot use its cluster, answers the request and returns false.
    private async Task<bool> PassStartGateAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        await StartGate.StartAsync(cancellationToken);
        call.Deadline = CreateDeadline();
        await StartGate.WaitUntilOpenAsync(GetKind(call), call.Deadline.Remaining, cancellationToken);
        call.View = views.Current;
        if (!node.IsClient) call.Deadline = CreateDeadline(); // The wait for a join has its own timeout.
        return !await TryRefuseAsync(call, cancellationToken);
    }

    private CallKind GetKind(RoutedRequest call) => (call.Operation, WaitingRequests) switch
    {
        (PeerOperation.Load, _) when LocalGroup.HasLoader => CallKind.Load,
        (PeerOperation.SetWithLoadLease, _) => CallKind.Optional,
        (_, WaitingRequests.All) when call.Operation.IsRead() => CallKind.Read,
        _ when call.Operation.IsRead() => CallKind.OptionalRead,
        (_, not WaitingRequests.None) when call.Operation.IsWrite() => CallKind.Write,
        (_, WaitingRequests.All) when !call.Operation.IsLoadLeaseOperation() => CallKind.Listing,
        _ => CallKind.Optional,
    };

    // If the node has no cluster, answers the request without one and returns true.
    private async Task<bool> TryRefuseAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        if (StartGate.FindRefusal() is not { } refusal) return false;

        call.Deadline = CreateDeadline();
        CallKind kind = GetKind(call);
        bool loads = kind is CallKind.Load;
        bool misses = loads || StartGate.Decide(kind) is Admission.RunUncached;
        for (int i = 0; i < call.Items.Length; i++)
        {
            call.Outcomes[i] = misses
                ? new ItemOutcome(LocalGroup.Executor.ReadBeforeJoin(call.Items[i], loads))
                : ItemOutcome.FromError(refusal);
        }

        if (loads) await LoadMissingAsync(call, cancellationToken);
        FailureCounter.Count(call, LocalGroup);
        return true;
    }

    private async ValueTask ResolveRemainingAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        // 2a. Resend items whose member was unreachable to the member that serves the slot now.
        for (int i = 0;
            i < FailoverPolicy.MaxRetries && Array.Exists(call.Outcomes, static outcome => outcome.NeedsFailover);
            i++)
        {
            List<TargetBatch> next =
                await _failover.PlanRetriesAsync(call, isFirstRetry: i == 0, GetKind(call), cancellationToken);
            if (next.Count == 0) break;
            await DeliverAsync(call, next, redirects: 0, cancellationToken);
        }

        // A client may have lost its last server meanwhile, or a member most of its cluster.
        bool isReadRefused = !StartGate.IsOpen && call.Operation.IsRead() && !call.LoadsOnlyAtOwner;
        if (isReadRefused && await TryRefuseAsync(call, cancellationToken)) return;

        // 2b. Resend the items that waited for another caller's private result. Their own loads get a whole timeout.
        if (call.Operation is PeerOperation.Load && PlanPrivateLoads(call) is { Count: > 0 } privateLoads)
        {
            call.Deadline = CreateDeadline();
            await DeliverAsync(call, privateLoads, redirects: 0, cancellationToken);
            await ResolveRemainingAsync(call, cancellationToken);
            return;
        }

        // 2c. Convert each remaining failure status into an exception. For a retried write, report the first attempt's
        // error, because that attempt may have been applied. But never hide that the last attempt may have been.
        for (int i = 0; i < call.Outcomes.Length; i++)
        {
            bool isTurnedAway = StartGate.IsCutOff && call.Outcomes[i].IsUnapplied;
            ItemOutcome outcome = isTurnedAway && StartGate.FindRefusal() is { } refusal
                ? ItemOutcome.FromError(refusal)
                : FailureMapper.ResolveStatus(call.Outcomes[i]);
            bool keepsError = outcome.Error is null or { Failure: CacheFailure.OutcomeUnknown };
            call.Outcomes[i] = keepsError ? outcome : outcome with { Error = call.FirstErrors?[i] ?? outcome.Error };
        }

        // 2d. Run this node's loader for the keys that are missing or due for a refresh, if their owners have none.
        bool mayLoad = LocalGroup.HasLoader && !call.LoadsOnlyAtOwner;
        if (mayLoad && node.IsClient) TreatUnreachableAsMissing(call);
        if (mayLoad && Array.Exists(call.Outcomes, static outcome => outcome.Result.IsNotLoaded))
        {
            await LoadMissingAsync(call, cancellationToken);
        }

        FailureCounter.Count(call, LocalGroup);
    }

    // Lets a client load the keys of a server that only this client cannot reach.
    private static void TreatUnreachableAsMissing(RoutedRequest call)
    {
        if (call.Operation is not PeerOperation.Load) return;
        foreach (ref ItemOutcome outcome in call.Outcomes.AsSpan())
        {
            if (outcome.Error?.Failure is not CacheFailure.OwnerUnreachable) continue;
            outcome = new ItemOutcome(new PeerResult(PeerStatus.NotFound) { IsNotLoaded = true });
        }
    }

    /// <summary>Serves the items that are in the near cache, and groups the other items by target member.</summary>
    private List<TargetBatch> PlanFirstAttempt(RoutedRequest call) => call.CreateBatches(index =>
    {
        CacheKey key = call.Items[index].Key;
        RequestTarget target = call.GetTarget(index);
        bool readsNearCache = call.Operation.IsNearCacheable() && call.ReadLeases is null;
        if (readsNearCache && target is { Rank: 0, Link: { } link } && _nearCache is not null
            && _nearCache.TryRead(link, key, out PeerResult cached))
        {
            if (node.RequestLog.IsEnabled) node.RequestLog.LogNearCacheHit(LocalGroup.Name, key.Bytes.Span);
            call.Outcomes[index] = new ItemOutcome(cached.Trim(call.Items[index].ReadOptions));
            return null;
        }

        return target;
    });

    /// <summary>Marks the items that need a load of their own, each only once, and groups them by member.</summary>
    private static List<TargetBatch> PlanPrivateLoads(RoutedRequest call) => call.CreateBatches(index =>
    {
        if (call.Outcomes[index].Result.Status is not PeerStatus.NotShared) return null;
        PeerReadOptions options = call.Items[index].ReadOptions ?? new();
        if (options.IsPrivate) return null;
        options = options with { IsPrivate = true };

        call.Items[index] = call.Items[index] with { ReadOptions = options, IsRepeated = true };
        return call.GetTarget(index);
    });

    // Sends batches in parallel, and follows their redirects. "redirects" counts the redirects followed so far.
    private ValueTask DeliverAsync(
        RoutedRequest call, List<TargetBatch> batches, int redirects, CancellationToken token)
    {
        if (batches.Count == 0) return default;
        if (batches.Count == 1) return DeliverAsync(call, batches[0], redirects, token);

        var sends = new Task[batches.Count];
        for (int i = 0; i < sends.Length; i++) sends[i] = DeliverAsync(call, batches[i], redirects, token).AsTask();
        return new(Task.WhenAll(sends));
    }

    private async ValueTask DeliverAsync(RoutedRequest call, TargetBatch batch, int redirects, CancellationToken token)
    {
        await SendBatchAsync(call, batch, token);
        await FollowRedirectsAsync(call, batch.Indexes, redirects, token);
    }

    // Resends redirected items until none is redirected again, or the request's time or redirects are used up. During a
    // slot migration, two members can briefly redirect a request to each other, so back off from the third redirect on.
    private async ValueTask FollowRedirectsAsync(
        RoutedRequest call, List<int> indexes, int redirects, CancellationToken token)
    {
        if (StartGate.IsCutOff || call.CreateRedirectBatches(indexes, views.Current) is not { } moved) return;

        // A postponed or refused update is unapplied. A last attempt that ran out of time would make that uncertain.
        bool isUnapplied = indexes.Exists(index =>
            call.Outcomes[index].Result.Status is PeerStatus.UpdatePostponed or PeerStatus.UpdateRefused);
        TimeSpan minRemaining = isUnapplied ? call.Deadline.Elapsed / 10 : TimeSpan.Zero;
        if (call.Deadline.Remaining <= minRemaining || redirects >= call.MaxRedirects) return;
        if (redirects >= 2)
        {
            TimeSpan delay = MinRedirectDelay * (1 << Math.Min(redirects - 2, 16));
            if (delay > MaxRedirectDelay) delay = MaxRedirectDelay;
            if (call.Deadline.Remaining - delay <= minRemaining) return;

            await Task.Delay(delay, node.TimeProvider, token);
            if (call.Deadline.Remaining <= minRemaining) return; // The timer was late.
        }

        await DeliverAsync(call, moved, redirects + 1, token);
    }

    private ValueTask SendBatchAsync(RoutedRequest call, TargetBatch batch, CancellationToken cancellationToken)
    {
        if (node.RequestLog.IsEnabled) LogTarget(call, batch);
        ValueTask sending = batch is { Target.IsLocal: true, Started: null }
            ? _localHandler.HandleAsync(call, batch, cancellationToken)
            : Sender.SendBatchAsync(call, batch, attempts: 0, cancellationToken);
        return call.TrackBatchAsync is { } trackAsync ? trackAsync(batch, sending) : sending;
    }

    private void LogTarget(RoutedRequest call, TargetBatch batch)
    {
        if (call.Operation.Has(OperationTraits.NotLogged)) return;
        Member member = batch.Target.Link?.Member ?? batch.Target.UnknownMember ?? call.View.Self;
        foreach (int index in batch.Indexes)
        {
            CacheKey key = call.Items[index].Key;
            node.RequestLog.LogTarget(call.Operation, LocalGroup.Name, key.Bytes.Span, key.Slot, call.View, member);
        }
    }
}

/// <summary>
/// Functions that map the outcome of a request to the value of the <c>result</c> tag in metrics and traces.
/// </summary>
internal static class ResultTags
{
    public static Func<CacheEntry?, string> ForEntry { get; } =
        static entry => SnakeCase<PeerStatus>.Of(entry is null ? PeerStatus.NotFound : PeerStatus.Found);

    public static Func<bool, string> ForPresence { get; } =
        static isFound => SnakeCase<PeerStatus>.Of(isFound ? PeerStatus.Found : PeerStatus.NotFound);

    public static Func<PeerResult, string> ForSingle { get; } =
        static result => SnakeCase<PeerStatus>.Of(result.Status);

    /// <summary>Maps the outcomes of a batch to a result tag: the first failure, or "done" if no item failed.</summary>
    public static Func<ItemOutcome[], string> ForBatch { get; } = static outcomes =>
        Array.Find(outcomes, outcome => outcome.Error is not null).Error is { } error
            ? SnakeCase<CacheFailure>.Of(error.Failure)
            : RequestMeasurement.Done;

    /// <summary>Maps forwarded items like <see cref="ForBatch"/>. Shared frames answer only successes.</summary>
    public static Func<ForwardResult, string> ForForward { get; } =
        static result => result.IsAnsweredByFrames ? RequestMeasurement.Done : ForBatch(result.Outcomes);
}
