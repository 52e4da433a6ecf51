using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Store;

namespace Pinyon.FrontEnds;

/// <summary>
/// Executes a caller's gets, loads, sets, deletes and procedures together, so that the operations on each key take
/// effect in the order in which they were added. Each operation has its own outcome. Not thread-safe.
/// </summary>
/// <param name="router">Routes the requests to the owners of the keys.</param>
/// <param name="capacity">The expected number of operations.</param>
internal sealed class OrderedBatch(RequestRouter router, int capacity)
{
    // A batch runs in rounds. A round has every operation that conflicts with no earlier unfinished operation, where
    // two operations conflict if they share a key and one of them writes:
    //
    //   added     SET a   GET b   GET a   DEL b   SET c
    //   round 1   SET a   GET b                   SET c
    //   round 2                   GET a   DEL b
    //
    // A round ends when all its operations have been redirected, retried or failed over to their final outcomes. No
    // two operations of a round conflict, so the router may send and resend them in any order. The price is one round
    // trip for each conflict on the same key. Consecutive plain sets of a key avoid it: only the last value is sent.
    //
    // A round sends one request for each owner and kind of operation, because the kinds differ in their deadlines and
    // retry rules. The requests for one owner share a socket write.
    //
    // To bound memory, the reads of a round share the free part of MaxValueBytes equally. An owner returns only the
    // length of a longer value, and a later round repeats the read when that many bytes are free. Until then the read
    // is held: it counts as unfinished, so that a later write of the caller cannot overtake it. A procedure that
    // returns values gets a share like a read. If its values are longer, it changes nothing.

    /// <summary>
    /// The number of blocked operations after which a round looks no further. Without it, planning would take
    /// quadratic time for a large batch on one key.
    /// </summary>
    private const int MaxLookahead = 1024;

    private readonly List<Entry> _entries = new(capacity);
    private int _firstUnfinished;
    private int _unsentReads;
    private long _valueBytes;
    private bool _hasWrites;

    private enum State : byte
    {
        /// <summary>The operation has not been sent.</summary>
        Waiting,

        /// <summary>A read is held because its first attempt omitted the value. It may be repeated once.</summary>
        Omitted,

        /// <summary>The operation has an outcome, but blocks its keys until the caller releases it.</summary>
        Held,

        Finished,
    }

    /// <summary>The maximum total length of the values that have been read and not yet released.</summary>
    public long MaxValueBytes { get; init; } = long.MaxValue;

    /// <summary>The length of the longest value to read. See <see cref="PeerResult.OmittedLength"/>.</summary>
    public int MaxValueLength { get; init; } = int.MaxValue;

    /// <summary>Whether a read that misses is held, so that the caller can wait for a value and read again.</summary>
    public bool HoldsMisses { get; init; }

    /// <summary>Ends the read-only procedures with an error, when the caller's client has disconnected.</summary>
    public CancellationToken Disconnected { get; set; }

    private Span<Entry> Entries => CollectionsMarshal.AsSpan(_entries);

    /// <summary>Returns the outcome of an operation that has run.</summary>
    public ref readonly ItemOutcome this[int index] => ref Entries[Entries[index].SentAs].Outcome;

    /// <summary>Returns whether an operation has its final outcome, and blocks no other operation.</summary>
    public bool IsFinished(int index) => Entries[Entries[index].SentAs].State is State.Finished;

    /// <summary>Appends a read that loads a missing key, and returns its index.</summary>
    public int AddLoad(in CacheKey key) => Add(PeerOperation.Load, new PeerItem(key));

    /// <summary>Appends a plain set, with a time to live in milliseconds or 0, and returns its index.</summary>
    public int AddSet(in CacheKey key, ReadOnlyMemory<byte> value, long timeToLive) =>
        Add(PeerOperation.Set, new PeerItem(key, value, TimeToLive: timeToLive));

    /// <summary>Appends a delete, and returns its index.</summary>
    public int AddDelete(in CacheKey key) => Add(PeerOperation.Delete, new PeerItem(key));

    /// <summary>Appends a procedure call, and returns its index.</summary>
    /// <param name="call">The procedure and its keys.</param>
    /// <param name="returnsValues">Whether the result can be large although the procedure writes.</param>
    /// <param name="isHeld">Whether the keys stay blocked in any case, so that the caller can use them again.</param>
    public int AddCall(ProcedureCall call, bool returnsValues, bool isHeld = false)
    {
        int index = Add(call.Kind.ToOperation(), call.ToItem(), returnsValues);
        Entries[index].IsHeld = isHeld;
        return index;
    }

    /// <summary>Appends a get, a load, a set, a delete or a procedure call, and returns its index.</summary>
    public int Add(PeerOperation operation, in PeerItem item, bool returnsValues = false)
    {
        int index = _entries.Count;
        CollectionsMarshal.SetCount(_entries, index + 1);
        ref Entry entry = ref Entries[index];
        entry.Operation = operation;
        entry.Item = item;
        entry.SentAs = index;
        entry.IsWrite = operation.IsWrite();
        entry.ReturnsValues = returnsValues || !entry.IsWrite;
        _hasWrites |= entry.IsWrite;
        if (entry.ReturnsValues) _unsentReads++;
        return index;
    }

    /// <summary>Runs all operations that no held operation blocks, within one request timeout.</summary>
    public async ValueTask RunAsync(CancellationToken cancellationToken)
    {
        Deadline deadline = router.CreateDeadline();
        while (PlanRound() is { Count: > 0 } round) await RunRoundAsync(round, deadline, cancellationToken);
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
        ref Entry entry = ref Entries[index];
        entry.State = State.Finished;
        if (!entry.ReturnsValues || entry.Outcomes is null) return;

        _valueBytes -= entry.Outcome.Result.Length;
        entry.Outcomes[entry.OutcomeIndex] = default;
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
        if (Entries[index].IsWrite || !Entries[index].FitsOutsideBatch) return this[index];

        PeerOperation read = Entries[index].Operation;
        PeerItem item = Entries[index].Item with { IsRepeated = true };
        RoutedRequest call = router.CreateRequest(read, [item]) with { StreamsLargeValue = read.IsNearCacheable() };
        return (await SendAsync(call, cancellationToken))[0];
    }

    private bool NeedsRound(int index) => CanSend(Entries[Entries[index].SentAs], MaxValueBytes - _valueBytes);

    private bool CanSend(in Entry entry, long freeBytes) => entry.State switch
    {
        State.Waiting => true,
        State.Omitted => entry.OmittedLength <= Math.Min(freeBytes, MaxValueLength),
        _ => false,
    };

    private async ValueTask RunRoundsUntilAsync(int index, CancellationToken cancellationToken)
    {
        while (NeedsRound(index))
        {
            List<Lane> round = PlanRound();
            if (round.Count == 0) throw new InvalidOperationException("A held operation blocks the awaited one.");
            await RunRoundAsync(round, router.CreateDeadline(), cancellationToken);
        }
    }

    // Selects the operations of the next round, and groups them by kind.
    private List<Lane> PlanRound()
    {
        Span<Entry> entries = Entries;
        while (_firstUnfinished < entries.Length && entries[_firstUnfinished].State is State.Finished)
        {
            _firstUnfinished++;
        }

        int remaining = entries.Length - _firstUnfinished;
        int expected = Math.Min(remaining, MaxLookahead);
        Dictionary<ulong, int>? lastUseByKey = _hasWrites && remaining > 1 ? new(expected) : null;
        List<Lane> round = [];
        long freeBytes = MaxValueBytes - _valueBytes;
        int repeatedReads = 0;
        int blocked = 0;
        for (int i = _firstUnfinished; i < entries.Length && blocked < MaxLookahead; i++)
        {
            ref Entry entry = ref entries[i];
            if (entry.State is State.Finished) continue;
            if (lastUseByKey is not null && TryMergeSet(i, lastUseByKey)) continue;

            entry.IsBlocked = lastUseByKey is not null && RegisterKeys(i, lastUseByKey);
            if (entry.IsBlocked) blocked++;
            if (entry.IsBlocked || !CanSend(entry, freeBytes)) continue;

            if (entry.State is State.Omitted) repeatedReads++;
            freeBytes -= entry.OmittedLength;
            FindLane(round, entry, expected).Indexes.Add(i);
        }

        // A repeated read gets a share too, in case its value has grown in the meantime.
        long share = Math.Max(freeBytes, 0) / Math.Max(_unsentReads + repeatedReads, 1);
        foreach (Lane lane in round) lane.Items = CreateItems(lane, share);
        return round;
    }

    // If a plain set directly follows another on the same key, gives its value to the earlier set, and lets both share
    // one outcome.
    private bool TryMergeSet(int index, Dictionary<ulong, int> lastUseByKey)
    {
        ref Entry entry = ref Entries[index];
        if (!entry.IsPlainSet || !lastUseByKey.TryGetValue(entry.Item.Key.Hash, out int previousIndex)) return false;

        ref Entry previous = ref Entries[previousIndex];
        if (!previous.IsPlainSet || previous.Item.Key != entry.Item.Key) return false;

        previous.Item = entry.Item;
        entry.SentAs = previousIndex;
        entry.State = State.Finished;
        return true;
    }

    // Records an operation as the last user of its keys. Returns whether it must wait for an earlier operation.
    private bool RegisterKeys(int index, Dictionary<ulong, int> lastUseByKey)
    {
        ref Entry entry = ref Entries[index];
        CacheKey onlyKey = entry.Item.Key;
        ReadOnlySpan<CacheKey> keys = entry.Item.Procedure is { } procedure
            ? procedure.Keys.AsSpan()
            : new ReadOnlySpan<CacheKey>(in onlyKey);
        bool isBlocked = false;
        foreach (CacheKey key in keys)
        {
            ref int lastUse = ref CollectionsMarshal.GetValueRefOrAddDefault(lastUseByKey, key.Hash, out bool isUsed);
            if (isUsed && lastUse != index)
            {
                ref Entry previous = ref Entries[lastUse];
                isBlocked |= entry.IsWrite || previous.IsWrite || previous.IsBlocked;
            }

            lastUse = index;
        }

        return isBlocked;
    }

    private static Lane FindLane(List<Lane> round, in Entry entry, int capacity)
    {
        foreach (Lane lane in round)
        {
            if (lane.Operation == entry.Operation) return lane;
        }

        round.Add(new Lane(entry.Operation, new List<int>(capacity)));
        return round[^1];
    }

    private PeerItem[] CreateItems(Lane lane, long share)
    {
        var items = new PeerItem[lane.Indexes.Count];
        PeerReadOptions? options = null;
        for (int i = 0; i < items.Length; i++)
        {
            ref Entry entry = ref Entries[lane.Indexes[i]];
            if (!entry.ReturnsValues || MaxValueBytes == long.MaxValue)
            {
                items[i] = entry.Item;
                continue;
            }

            int maxLength = (int)Math.Min(entry.OmittedLength + share, MaxValueLength);
            if (entry.Item.Procedure is { } procedure)
            {
                int maxCopiedBytes = Math.Min(maxLength, procedure.MaxCopiedBytes);
                items[i] = entry.Item with { Procedure = procedure with { MaxCopiedBytes = maxCopiedBytes } };
                continue;
            }

            if (options?.MaxLength != maxLength) options = new PeerReadOptions(MaxLength: maxLength);
            items[i] = entry.Item with { ReadOptions = options, IsRepeated = entry.OmittedLength > 0 };
        }

        return items;
    }

    private async ValueTask RunRoundAsync(List<Lane> round, Deadline deadline, CancellationToken cancellationToken)
    {
        if (round is [var onlyLane])
        {
            Record(onlyLane, await SendAsync(onlyLane, deadline, cancellationToken));
            return;
        }

        Task<ItemOutcome[]>[] requests = StartTogether(round, deadline, cancellationToken);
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

    private Task<ItemOutcome[]>[] StartTogether(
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

    private ValueTask<ItemOutcome[]> SendAsync(Lane lane, Deadline deadline, CancellationToken cancellationToken)
    {
        RoutedRequest call = router.CreateRequest(lane.Operation, lane.Items);
        call.Deadline = deadline;
        return SendAsync(call, cancellationToken);
    }

    private ValueTask<ItemOutcome[]> SendAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        if (call.Operation.IsNearCacheable()) return router.ReadManyAsync(call, cancellationToken);
        return Disconnected.CanBeCanceled
            ? router.ExecuteWhileConnectedAsync(call, Disconnected)
            : router.ExecuteBatchAsync(call, cancellationToken);
    }

    private void Record(Lane lane, ItemOutcome[] outcomes)
    {
        for (int i = 0; i < outcomes.Length; i++)
        {
            ref Entry entry = ref Entries[lane.Indexes[i]];
            Invariant.Assert(entry.State is State.Waiting or State.Omitted, "A batch never repeats an answered write.");
            entry.Outcomes = outcomes;
            entry.OutcomeIndex = i;
            if (entry.ReturnsValues)
            {
                if (entry.State is State.Waiting) _unsentReads--;
                _valueBytes += outcomes[i].Result.Length;
                entry.OmittedLength = outcomes[i].OmittedLength;
            }

            entry.State = GetNextState(entry);
        }
    }

    private State GetNextState(in Entry entry)
    {
        // The caller may continue a procedure that found its keys locked, and later operations must not overtake it.
        if (entry.Outcome.IsLocked && entry.Item.Procedure is not null) return State.Held;
        if (entry.Outcome.Error is not null) return State.Finished;
        if (entry.OmittedLength > 0) return entry.State is State.Waiting ? State.Omitted : State.Held;

        bool isHeld = entry.Outcome.Result.Status switch
        {
            PeerStatus.SeveralOwners or PeerStatus.NoSuchProcedure or PeerStatus.NeedsMemory => true,
            PeerStatus.NotFound => HoldsMisses && !entry.IsWrite,
            _ => entry.IsHeld,
        };
        return isHeld ? State.Held : State.Finished;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Entry
    {
        private static readonly ItemOutcome NoOutcome;

        public PeerOperation Operation;
        public PeerItem Item;
        public State State;
        public bool IsHeld;
        public bool IsWrite;

        /// <summary>Whether the outcome counts against <see cref="MaxValueBytes"/>.</summary>
        public bool ReturnsValues;

        /// <summary>The outcomes of the request that last sent the operation, or null if none has.</summary>
        public ItemOutcome[]? Outcomes;

        /// <summary>The position of the operation in <see cref="Outcomes"/>.</summary>
        public int OutcomeIndex;

        /// <summary>The index of the operation that is sent for this one. It differs only for a merged set.</summary>
        public int SentAs;

        /// <summary>The length of the value that the last attempt of a read omitted, or 0.</summary>
        public int OmittedLength;

        /// <summary>Whether the round that is being planned must leave this operation for a later round.</summary>
        public bool IsBlocked;

        public readonly ref readonly ItemOutcome Outcome =>
            ref Outcomes is null ? ref NoOutcome : ref Outcomes[OutcomeIndex];

        /// <summary>Whether a value was omitted only because of the batch's limits, and not the item's own.</summary>
        public readonly bool FitsOutsideBatch =>
            OmittedLength > 0 && OmittedLength <= (Item.Procedure?.MaxCopiedBytes ?? int.MaxValue);

        public readonly bool IsPlainSet => Operation is PeerOperation.Set && Item.When is Condition.Always;
    }

    /// <summary>The operations of one kind in a round, which the router sends as one request for each owner.</summary>
    private sealed record Lane(PeerOperation Operation, List<int> Indexes)
    {
        public PeerItem[] Items { get; set; } = [];
    }
}
