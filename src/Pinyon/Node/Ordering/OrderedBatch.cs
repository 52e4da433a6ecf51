using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Ordering;

/// <summary>
/// Executes a caller's gets, loads, sets, deletes and procedures together, so that the operations on each key take
/// effect in the order in which they were added. Each operation has its own outcome. Not thread-safe.
/// </summary>
/// <param name="router">Routes the requests to the owners of the keys.</param>
/// <param name="capacity">The expected number of operations.</param>
/// <param name="maxValueBytes">The maximum total length of the values that have been read and not yet released.</param>
/// <param name="maxValueLength">The length of the longest value to read. A longer value is omitted.</param>
internal sealed class OrderedBatch(
    RequestRouter router, int capacity, long maxValueBytes = long.MaxValue, int maxValueLength = int.MaxValue)
{
    // A batch runs in rounds. OrderedBatchPlanner selects the operations of a round, this class sends them, and each
    // OrderedOperation derives its next state from its outcome.
    //
    // A round sends one request for each owner and kind of operation, because the kinds differ in their deadlines and
    // retry rules. The requests for one owner share a socket write. A round ends when all its operations have been
    // redirected, retried or failed over to their final outcomes.

    private readonly List<OrderedOperation> _operations = new(capacity);
    private BatchItem[] _items = new BatchItem[Math.Max(capacity, 1)];
    private ValueBudget _budget = new(maxValueBytes, maxValueLength);
    private int _firstUnfinished;

    /// <summary>Whether the order of the operations can matter, which it does not among ordinary reads.</summary>
    private bool _hasOrder;

    /// <summary>The functions of the operations from <see cref="AddTransaction"/>, by index.</summary>
    private Dictionary<int, Func<Task<ItemOutcome>>>? _transactions;

    private bool _hasHeldReads;

    /// <summary>The node's clock. Only a batch with held reads needs it.</summary>
    public HybridClock? Clock { get; init; }

    /// <summary>Whether a read that misses is held, so that the caller can wait for a value and read again.</summary>
    public bool HoldsMisses { get; init; }

    /// <summary>Whether the caller measures the batch as one request. Otherwise each lane of a round is one.</summary>
    public bool IsMeasuredByCaller { get; init; }

    /// <summary>Whether all operations take effect in order, apart from consecutive gets and loads.</summary>
    public bool IsSequential { get; init; }

    /// <summary>
    /// The series of the operations that are added next, or null. They overtake only operations of the same series.
    /// </summary>
    public object? Series { get; set; }

    /// <summary>Ends the read-only procedures with an error, when the caller's client has disconnected.</summary>
    public CancellationToken Disconnected { get; set; }

    private Span<OrderedOperation> Operations => CollectionsMarshal.AsSpan(_operations);

    /// <summary>Returns the outcome of an operation that has run.</summary>
    public ItemOutcome this[int index] => _items[Operations[index].SentAs].Outcome;

    /// <summary>Returns the error of an operation that has run, or null.</summary>
    public CacheException? GetError(int index) => _items[index].FrameStatus is null ? this[index].Error : null;

    /// <summary>Releases an operation and returns true, if it has succeeded and its value is in memory.</summary>
    /// <param name="index">The operation.</param>
    /// <param name="value">The string that was read or the procedure's result, or null if the key is missing.</param>
    public bool TryTake(int index, out ReadOnlyMemory<byte>? value)
    {
        int sentAs = Operations[index].SentAs;
        value = null;
        if (!Operations[sentAs].HasResult || !_items[sentAs].TryGetValue(out value)) return false;
        Release(index);
        return true;
    }

    /// <summary>Returns whether <see cref="GetOutcomeAsync"/> repeats an operation that has run.</summary>
    public bool NeedsRepeat(int index) => !Operations[index].IsWrite && Operations[index].FitsOutsideBatch;

    /// <summary>Returns whether consecutive held reads have their whole results, and these are a snapshot.</summary>
    /// <param name="first">The index of the first read. All reads must have run, and still be held.</param>
    /// <param name="count">The number of reads.</param>
    public bool IsSnapshot(int first, int count)
    {
        var check = new SnapshotCheck();
        for (int i = first; i < first + count; i++)
        {
            ref OrderedOperation read = ref Operations[i];
            Invariant.Assert(read.StartedAt != 0, "Only held reads that have been sent are checked.");
            if (!read.HasResult || (read.Procedure is not null && !_items[i].TryGetValue(out _))) return false;
            check.Add(read.StartedAt, _items[i].ResultVersion);
        }

        return check.IsSnapshot;
    }

    /// <summary>Appends a read that loads a missing key, and returns its index.</summary>
    /// <param name="key">The key.</param>
    /// <param name="isHeld">Whether the key stays blocked in any case, so that the caller can use it again.</param>
    public int AddLoad(in CacheKey key, bool isHeld = false) => Hold(Add(PeerOperation.Load, key), isHeld);

    /// <summary>Appends a plain set, with a time to live in milliseconds or 0, and returns its index.</summary>
    public int AddSet(in CacheKey key, ReadOnlyMemory<byte> value, long timeToLive)
    {
        int index = Add(PeerOperation.Set, key);
        _items[index].Value = value;
        _items[index].TimeToLive = timeToLive;
        return index;
    }

    /// <summary>Appends a delete, and returns its index.</summary>
    public int AddDelete(in CacheKey key) => Add(PeerOperation.Delete, key);

    /// <summary>Appends a procedure call, and returns its index.</summary>
    /// <param name="call">An item with a <see cref="PeerItem.Procedure"/>.</param>
    /// <param name="returnsValues">Whether the result can be large although the procedure writes.</param>
    /// <param name="isHeld">Whether the keys stay blocked in any case, so that the caller can use them again.</param>
    public int AddCall(in PeerItem call, bool returnsValues, bool isHeld = false) =>
        Hold(Add(call.Procedure!.Kind.ToOperation(), call, returnsValues), isHeld);

    /// <summary>Appends a held write that the caller carries out itself, and returns its index.</summary>
    /// <param name="keys">The keys that the write uses.</param>
    /// <param name="run">Starts the write as a part of a round, concurrently with the operations on other keys.</param>
    public int AddTransaction(CacheKey[] keys, Func<Task<ItemOutcome>> run)
    {
        var call = new PeerProcedure(Name: "", keys) { Kind = ProcedureKind.PlainWrite };
        int index = AddCall(call.ToItem(argument: default), returnsValues: false, isHeld: true);
        Operations[index].Kind = PeerOperation.ControlTransaction; // gives the transactions a lane of their own
        (_transactions ??= [])[index] = run;
        return index;
    }

    /// <summary>Appends a get, a load, a set, a delete or a procedure call, and returns its index.</summary>
    public int Add(PeerOperation kind, in PeerItem item, bool returnsValues = false)
    {
        int index = Add(kind, item.Key, returnsValues);
        _items[index] = new BatchItem(item, _items[index].Key);
        Operations[index].Procedure = item.Procedure;
        return index;
    }

    /// <summary>
    /// Runs all operations that no held operation blocks, within one request timeout. A round of loads has its own,
    /// because an earlier round may have waited for a slow loader.
    /// </summary>
    public async ValueTask RunAsync(CancellationToken cancellationToken)
    {
        Deadline deadline = router.CreateDeadline();
        while (PlanRound() is { Count: > 0 } round)
        {
            if (round is [{ Operation: PeerOperation.Load }]) deadline = deadline.Restart();
            await RunRoundAsync(round, deadline, cancellationToken);
        }
    }

    /// <summary>
    /// Runs rounds until an operation has an outcome. Each round has its own request timeout. A value is still omitted
    /// afterwards if it does not fit in the limits, and a procedure may still need the caller's help.
    /// </summary>
    /// <param name="index">The operation. The caller must have released the earlier ones that conflict with it.</param>
    /// <param name="cancellationToken">Cancels waiting for the outcome.</param>
    public ValueTask RunUntilAsync(int index, CancellationToken cancellationToken) =>
        NeedsRound(index) ? RunRoundsUntilAsync(index, cancellationToken) : default;

    /// <summary>Discards an operation's value, and lets the later operations on its keys run.</summary>
    public void Release(int index)
    {
        ref OrderedOperation operation = ref Operations[index];
        operation.State = OperationState.Finished;
        if (!operation.ReturnsValues) return;

        operation.ReturnsValues = false;
        _budget.FreeBytes += _items[index].ResultLength;
        _items[index].ClearOutcome();
    }

    /// <summary>
    /// Waits for an operation's outcome, and repeats a read outside the limits of the batch if its value was omitted. A
    /// large value is then returned as a stream, which the caller must dispose.
    /// </summary>
    /// <param name="index">The operation. The caller must have released the earlier ones that conflict with it.</param>
    /// <param name="cancellationToken">Cancels only the repeated read, because a round can contain writes.</param>
    public async ValueTask<ItemOutcome> GetOutcomeAsync(int index, CancellationToken cancellationToken)
    {
        await RunUntilAsync(index, CancellationToken.None);
        if (!NeedsRepeat(index)) return this[index];

        PeerOperation read = Operations[index].Kind;
        PeerItem item = _items[index].ToPeerItem() with { Detail = Operations[index].Procedure, IsRepeated = true };
        RoutedRequest call = router.CreateRequest(read, [item], streams: read.IsNearCacheable());
        if (!read.IsNearCacheable()) return (await router.ExecuteWhileConnectedAsync(call, Disconnected))[0];
        router.LocalGroup.Counters.Gets.Add(1);
        return (await router.ExecuteBatchAsync(call, cancellationToken))[0];
    }

    private int Add(PeerOperation kind, in CacheKey key, bool returnsValues = false)
    {
        int index = _operations.Count;
        CollectionsMarshal.SetCount(_operations, index + 1);
        if (index == _items.Length) Array.Resize(ref _items, 2 * index);
        _items[index].Key = key.WithSlot(router.LocalGroup.SlotMapping);
        ref OrderedOperation operation = ref Operations[index];
        operation.Kind = kind;
        operation.SentAs = index;
        operation.Series = IsSequential ? null : Series;
        operation.IsWrite = kind.IsWrite();
        operation.ReturnsValues = returnsValues || !operation.IsWrite;
        _hasOrder |= operation.IsWrite || IsSequential;
        if (operation.ReturnsValues) _budget.PendingReads++;
        return index;
    }

    private int Hold(int index, bool isHeld)
    {
        Operations[index].IsAlwaysHeld = isHeld;
        _hasHeldReads |= isHeld && !Operations[index].IsWrite;
        return index;
    }

    private bool NeedsRound(int index) => Operations[Operations[index].SentAs].CanSend(_budget);

    private async ValueTask RunRoundsUntilAsync(int index, CancellationToken cancellationToken)
    {
        while (NeedsRound(index))
        {
            List<Lane> round = PlanRound();
            if (round.Count == 0) throw new InvalidOperationException("A held operation blocks the awaited one.");
            Deadline deadline = router.CreateDeadline();
            if (round is [var lane]) Record(lane, await SendAsync(lane, deadline, cancellationToken));
            else await RunRoundAsync(round, deadline, cancellationToken);
        }
    }

    private List<Lane> PlanRound()
    {
        Span<OrderedOperation> operations = Operations;
        while (_firstUnfinished < operations.Length && operations[_firstUnfinished].IsFinished) _firstUnfinished++;
        List<Lane> round =
            new OrderedBatchPlanner(operations, _items, _budget, IsSequential).Plan(_firstUnfinished, _hasOrder);
        if (!_hasHeldReads) return round;

        ulong now = Clock!.Next();
        foreach (Lane lane in round)
        {
            foreach (int index in lane.Indexes) operations[index].StartedAt = now;
        }

        return round;
    }

    private async ValueTask RunRoundAsync(List<Lane> round, Deadline deadline, CancellationToken cancellationToken)
    {
        Task<ForwardResult>[] requests = StartTogether(round, deadline, cancellationToken);
        try
        {
            await Task.WhenAll(requests);
        }
        finally
        {
            // Record the outcomes even if another request threw, so that no write is sent twice.
            for (int i = 0; i < requests.Length; i++)
            {
                if (requests[i].IsCompletedSuccessfully) Record(round[i], await requests[i]);
            }
        }
    }

    private Task<ForwardResult>[] StartTogether(
        List<Lane> round, Deadline deadline, CancellationToken cancellationToken)
    {
        var coalescer = WriteCoalescer.BeginUnlessCoalescing();
        try
        {
            return [.. round.Select(lane => SendAsync(lane, deadline, cancellationToken).AsTask())];
        }
        finally
        {
            coalescer?.Flush();
        }
    }

    private ValueTask<ForwardResult> SendAsync(Lane lane, Deadline deadline, CancellationToken cancellationToken)
    {
        if (lane.Operation is PeerOperation.ControlTransaction) return RunTransactionsAsync(lane);
        if (IsMeasuredByCaller)
        {
            return router.Frames.ForwardAsync(lane.Operation, _items, lane.Indexes, deadline, cancellationToken);
        }

        return lane.Operation.Has(OperationTraits.EndsWithClient) && Disconnected.CanBeCanceled
            ? SendWhileConnectedAsync(lane, deadline)
            : router.Frames.SendBatchAsync(lane.Operation, _items, lane.Indexes, deadline, cancellationToken);
    }

    private async ValueTask<ForwardResult> RunTransactionsAsync(Lane lane) =>
        new(await Task.WhenAll(lane.Indexes.Select(index => _transactions![index]())));

    private async ValueTask<ForwardResult> SendWhileConnectedAsync(Lane lane, Deadline deadline)
    {
        try
        {
            return await router.Frames.SendBatchAsync(lane.Operation, _items, lane.Indexes, deadline, Disconnected);
        }
        catch (OperationCanceledException) when (Disconnected.IsCancellationRequested)
        {
            return new ForwardResult(ItemOutcome.CreateGoneOutcomes(lane.Indexes.Count));
        }
    }

    private void Record(Lane lane, ForwardResult result)
    {
        for (int i = 0; i < lane.Indexes.Count; i++)
        {
            ref OrderedOperation operation = ref Operations[lane.Indexes[i]];
            ref BatchItem item = ref _items[lane.Indexes[i]];
            bool isUnanswered = operation.State is OperationState.Waiting or OperationState.Omitted;
            Invariant.Assert(isUnanswered, "A batch never repeats an answered write.");
            if (!result.IsAnsweredByFrames)
            {
                if (result.Outcomes[i].Result.Status is PeerStatus.Skipped) continue;
                item.SetOutcome(result.Outcomes, i);
            }

            if (operation.ReturnsValues)
            {
                if (operation.State is OperationState.Waiting) _budget.PendingReads--;
                _budget.FreeBytes -= item.ResultLength;
                operation.OmittedLength = item.FrameStatus is null ? item.Outcome.OmittedLength : 0;
            }

            operation.State = operation.GetNextState(item, HoldsMisses);
        }
    }
}
