using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Routes the requests that callers on this node make to one group. Sends each key directly to the member that owns it,
/// follows redirects, and fails over if that member is unreachable.
/// </summary>
internal sealed class RequestRouter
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

    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly LocalRequestHandler _localHandler;
    private readonly FailoverPolicy _failover;
    private readonly RequestRecorder _recorder;

    public RequestRouter(
        LocalGroup group, MemoryBudget reassemblyBudget, ViewPublisher views, TimeSpan timeout, NodeContext node)
    {
        _views = views;
        _node = node;
        _localHandler = new(group, node);
        _failover = new(views, node);
        _recorder = new(group, node);
        LocalGroup = group;
        Admission = new(group, timeout, views, node);
        Sender = new(group.Name, group.Counters, group.NearCache, reassemblyBudget, views, node);
        Local = new(group, views, node);
        Frames = new(this, _recorder, node);
        Getter = new(this, node);
    }

    public LocalGroup LocalGroup { get; }

    public ClusterView View => _views.Current;

    public CallAdmission Admission { get; }

    public PeerRequestSender Sender { get; }

    /// <summary>Serves the reads and writes that need no request.</summary>
    public LocalAccessor Local { get; }

    public FrameDispatcher Frames { get; }

    /// <summary>Guards the detachment of each <see cref="FramedBatch"/>, so that no call allocates a lock.</summary>
    public OrderedLock DetachLock { get; } = new();

    public KeyGetter Getter { get; }

    private StartGate StartGate => _views.LocalState.StartGate;

    /// <inheritdoc cref="CallAdmission.CreateDeadline"/>
    public Deadline CreateDeadline() => Admission.CreateDeadline();

    /// <summary>Returns the loader of this group that would wait for an operation that starts now, or null.</summary>
    public PermitLender? FindLender(PeerOperation operation) =>
        operation is PeerOperation.Load ? LocalGroup.Loader?.CurrentLender : null;

    /// <summary>Creates a request that starts now, and gives each item's key its slot in this group.</summary>
    public RoutedRequest CreateRequest(PeerOperation operation, PeerItem[] items, bool streams = false)
    {
        PeerItem.AssignSlots(items, LocalGroup.SlotMapping);
        return new RoutedRequest(_views.Current, operation, items, CreateDeadline()) { StreamsLargeValue = streams };
    }

    /// <summary>Executes one operation on one key at the key's owner, and returns the result.</summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<PeerResult> ExecuteAsync(PeerOperation operation, PeerItem item, CancellationToken token) =>
        ExecuteAsync(operation, item, received: null, token);

    /// <summary>Works like the other overload, and takes the value of a set from <paramref name="received"/>.</summary>
    public ValueTask<PeerResult> ExecuteAsync(
        PeerOperation operation, in PeerItem item, UncommittedValue? received, CancellationToken token) =>
        _node.Meter.StartRequest(operation, LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(StartAsync(operation, item, received, token), ResultTags.ForSingle)
            : StartAsync(operation, item, received, token);

    /// <summary>Executes a request with one item, for a caller that needs the request's state.</summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<PeerResult> ExecuteAsync(RoutedRequest call, CancellationToken token) =>
        _node.Meter.StartRequest(call.Operation, LocalGroup.Name) is { } watch
            ? watch.CompleteAsync(RouteAsync(call, static result => result, token), ResultTags.ForSingle)
            : RouteAsync(call, static result => result, token);

    /// <summary>Executes a batch with one request per owner, and returns a result or an error per item.</summary>
    public ValueTask<ItemOutcome[]> ExecuteBatchAsync(RoutedRequest call, CancellationToken token) =>
        _node.Meter.StartRequest(call.Operation, LocalGroup.Name, "_many") is { } watch
            ? watch.CompleteAsync(RouteBatchAsync(call, token), ResultTags.ForBatch)
            : RouteBatchAsync(call, token);

    /// <summary>Sends an item to a given member, without redirects or failover.</summary>
    public async Task<ItemOutcome> SendToAsync(RequestTarget target, PeerOperation operation, PeerItem item)
    {
        RoutedRequest call = CreateRequest(operation, [item]);
        await SendBatchAsync(call, RoutedRequest.CreateSingleBatch(target with { Rank = 0 }), CancellationToken.None);
        return call.Outcomes[0];
    }

    /// <summary>Routes a request with one item, whose caller has measured it and has tried the near cache.</summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<T> RouteAsync<T>(RoutedRequest call, Func<PeerResult, T> convert, CancellationToken token) =>
        RouteAsync(
            call, isBatch: false, static (outcomes, convert) => convert(outcomes[0].GetResult()), convert, token);

    /// <summary>Routes a batch whose caller has measured it.</summary>
    public ValueTask<ItemOutcome[]> RouteBatchAsync(RoutedRequest call, CancellationToken token) =>
        RouteAsync(call, isBatch: true, static (outcomes, _) => outcomes, state: false, token);

    private ValueTask<PeerResult> StartAsync(
        PeerOperation operation, in PeerItem item, UncommittedValue? received, CancellationToken token)
    {
        if (!Local.TryStartWrite(operation, item, received, out ValueTask<PeerResult> write))
        {
            // A request can be redirected and repeated, so its value must outlast an attempt.
            PeerItem sent = received is null ? item : item with { Value = received.MoveToArray() };
            return Frames.SendAsync(operation, sent, streams: false, static result => result, token);
        }

        // A write that is waiting for replicas has been applied, so only a completed write can have a failure status.
        if (!write.IsCompletedSuccessfully) return write;
        ItemOutcome outcome = FailureMapper.ResolveStatus(new ItemOutcome(write.Result));
        return outcome.Error is { } error ? ValueTask.FromException<PeerResult>(error) : new(outcome.Result);
    }

    // Every further async method would add about 10% to the cost of a request. This method therefore converts the
    // outcomes for its caller, and sends a lone batch without DeliverAsync.
    private async ValueTask<T> RouteAsync<TState, T>(
        RoutedRequest call, bool isBatch, Func<ItemOutcome[], TState, T> finish, TState state, CancellationToken token)
    {
        // 1. Admit the request, unless a shared frame has made its first attempt.
        if (call.FirstBatches is null)
        {
            if (FindLender(call.Operation) is { } lender) LoadRepeater.Nest(call, lender);
            if (!StartGate.IsOpen && !await Admission.WaitAsync(call, token)) return finish(call.Outcomes, state);
            LocalGroup.Invalidator.ThrowIfDisabled();
        }

        // 2. Serve the keys that are in the near cache, and deliver all other items to their owners in parallel.
        List<TargetBatch> batches = call.FirstBatches
            ?? (isBatch ? PlanFirstAttempt(call) : [RoutedRequest.CreateSingleBatch(call.GetTarget(0))]);
        TargetBatch? lone = batches is [var only] ? only : null;
        ValueTask sending =
            lone is null ? DeliverAsync(call, batches, redirects: 0, token) : SendBatchAsync(call, lone, token);
        bool hasWaited = !sending.IsCompleted || lone is { Target.IsLocal: false } || call.FirstBatches is not null;
        await sending;

        // 3. Finish the items that no owner has answered.
        if (!call.IsAnsweredByOwners(LocalGroup.HasLoader))
        {
            if (lone is not null) await FollowRedirectsAsync(call, lone.Indexes, redirects: 0, token);
            await ResolveRemainingAsync(call, token);
            LocalGroup.Replicas.FallbackReads.Add(call.CountFallbackReads());
        }

        if (hasWaited) _recorder.RecordWait(call.Operation, call.Deadline, call.Items[0].Key, call.Items.Length);
        return finish(call.Outcomes, state);
    }

    private async ValueTask ResolveRemainingAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        Deadline first = call.Deadline;
        using LoadRepeater? repeater =
            call.Operation is PeerOperation.Load ? new(call, _views, LocalGroup.OwnersLoadTimeout) : null;
        while (true)
        {
            // 3a. Resend items whose member was unreachable to the member that serves the slot now.
            await FailOverAsync(call, cancellationToken);

            // A client may have lost its last server meanwhile, or a member most of its cluster.
            bool isReadRefused = !StartGate.IsOpen && call.Operation.IsRead() && !call.LoadsOnlyAtOwner;
            if (isReadRefused) repeater?.ReturnLoan();
            if (isReadRefused && await Admission.TryRefuseAsync(call, cancellationToken)) return;

            // 3b. Resend the items that are still waiting for a load.
            if (repeater is null || await repeater.PlanAsync(cancellationToken) is not [_, ..] repeated) break;
            call.Deadline = CreateDeadline();
            await DeliverAsync(call, repeated, redirects: 0, cancellationToken);
        }

        repeater?.ReturnLoan();

        // 3c. Convert each remaining failure status into an exception. For a retried write, report the first attempt's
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

        // 3d. Run this node's loader for the keys that are missing or due for a refresh, if their owners have none.
        bool mayLoad = LocalGroup.HasLoader && !call.LoadsOnlyAtOwner;
        if (mayLoad && _node.IsClient) TreatUnreachableAsMissing(call);
        if (mayLoad && Array.Exists(call.Outcomes, static outcome => outcome.Result.IsNotLoaded))
        {
            await Admission.LoadMissingAsync(call, cancellationToken);
        }

        FailureCounter.Count(call, LocalGroup);
        call.Deadline = first; // The analysis measures the request from this deadline's start.
    }

    private async ValueTask FailOverAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        for (int i = 0; i < FailoverPolicy.MaxRetries; i++)
        {
            if (!Array.Exists(call.Outcomes, static outcome => outcome.NeedsFailover)) return;
            CallKind kind = Admission.GetKind(call.Operation);
            List<TargetBatch> next =
                await _failover.PlanRetriesAsync(call, isFirstRetry: i == 0, kind, cancellationToken);
            if (next.Count == 0) return;
            await DeliverAsync(call, next, redirects: 0, cancellationToken);
        }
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
        PeerReadOptions? options = call.Items[index].ReadOptions;
        RequestTarget target = call.GetTarget(index);
        if (call.ReadsNearCache && target is { Rank: 0, Link: { } link } && LocalGroup.NearCache is { } nearCache
            && nearCache.TryRead(link, key, options, call.StreamsLargeValue, out PeerResult cached))
        {
            if (_node.RequestLog.IsEnabled) _node.RequestLog.LogNearCacheHit(LocalGroup.Name, key.Bytes.Span);
            call.Outcomes[index] = new ItemOutcome(cached);
            return null;
        }

        return target;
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
        if (StartGate.IsCutOff || call.CreateRedirectBatches(indexes, _views.Current) is not { } moved) return;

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

            await Task.Delay(delay, _node.TimeProvider, token);
            if (call.Deadline.Remaining <= minRemaining) return; // The timer was late.
        }

        await DeliverAsync(call, moved, redirects + 1, token);
    }

    private ValueTask SendBatchAsync(RoutedRequest call, TargetBatch batch, CancellationToken cancellationToken)
    {
        if (_node.RequestLog.IsEnabled) _recorder.LogTarget(call, batch);
        ValueTask sending = batch is { Target.IsLocal: true, Started: null }
            ? _localHandler.HandleAsync(call, batch, cancellationToken)
            : Sender.SendBatchAsync(call, batch, cancellationToken);
        return call.TrackBatchAsync is { } trackAsync ? trackAsync(batch, sending) : sending;
    }
}
