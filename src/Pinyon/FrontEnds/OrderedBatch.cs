using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Requests;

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
    // A round ends when all its operations have been redirected, retried or failed over to their final outcomes. The
    // router may send and resend them in any order. Conflicts would therefore cost a round trip each, but:
    //
    // * Of consecutive plain sets of a key, only the last value is sent.
    // * A procedure follows the procedures with which it conflicts in the same request. The owner skips it unless all
    //   earlier items have been executed, and the next round sends it again.
    //
    // In a sequential batch, all operations count as using the same key. An operation of a series also waits for all
    // earlier operations outside its series, whatever their keys.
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
    private BatchItem[] _items = new BatchItem[Math.Max(capacity, 1)];
    private int _firstUnfinished;
    private int _unsentReads;
    private long _valueBytes;
    private bool _hasOrder;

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

    /// <summary>How an operation depends on the earlier unfinished operations.</summary>
    private enum Conflict : byte
    {
        None,

        /// <summary>The operation can be sent behind them, in the same request.</summary>
        Follows,

        Blocked,
    }

    /// <summary>The maximum total length of the values that have been read and not yet released.</summary>
    public long MaxValueBytes { get; init; } = long.MaxValue;

    /// <summary>The length of the longest value to read. See <see cref="PeerResult.OmittedLength"/>.</summary>
    public int MaxValueLength { get; init; } = int.MaxValue;

    /// <summary>Whether a read that misses is held, so that the caller can wait for a value and read again.</summary>
    public bool HoldsMisses { get; init; }

    /// <summary>Whether all operations take effect in order, apart from consecutive gets and loads.</summary>
    public bool IsSequential { get; init; }

    /// <summary>
    /// The series of the operations that are added next, or null. They overtake only operations of the same series.
    /// </summary>
    public object? Series { get; set; }

    /// <summary>Ends the read-only procedures with an error, when the caller's client has disconnected.</summary>
    public CancellationToken Disconnected { get; set; }

    private Span<Entry> Entries => CollectionsMarshal.AsSpan(_entries);

    /// <summary>Returns the outcome of an operation that has run.</summary>
    public ItemOutcome this[int index] => _items[Entries[index].SentAs].Outcome;

    /// <summary>Returns the error of an operation that has run, or null.</summary>
    public CacheException? GetError(int index) => _items[index].FrameStatus is null ? this[index].Error : null;

    /// <summary>Releases an operation and returns true, if it has succeeded and its value is in memory.</summary>
    /// <param name="index">The operation.</param>
    /// <param name="value">The string that was read or the procedure's result, or null if the key is missing.</param>
    public bool TryTake(int index, out ReadOnlyMemory<byte>? value)
    {
        int sentAs = Entries[index].SentAs;
        value = null;
        if (Entries[sentAs].State is not State.Finished || !_items[sentAs].TryGetValue(out value)) return false;
        Release(index);
        return true;
    }

    /// <summary>Returns whether <see cref="GetOutcomeAsync"/> repeats an operation that has run.</summary>
    public bool NeedsRepeat(int index) => !Entries[index].IsWrite && Entries[index].FitsOutsideBatch;

    /// <summary>Appends a read that loads a missing key, and returns its index.</summary>
    public int AddLoad(in CacheKey key) => Add(PeerOperation.Load, key);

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
        int index = Add(operation, item.Key, returnsValues);
        _items[index] = new BatchItem(item, _items[index].Key);
        Entries[index].Procedure = item.Procedure;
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
        if (!entry.ReturnsValues) return;

        entry.ReturnsValues = false;
        _valueBytes -= _items[index].ResultLength;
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

        PeerOperation read = Entries[index].Operation;
        PeerItem item = _items[index].ToPeerItem() with { Detail = Entries[index].Procedure, IsRepeated = true };
        RoutedRequest call = router.CreateRequest(read, [item], streams: read.IsNearCacheable());
        if (!read.IsNearCacheable()) return (await router.ExecuteWhileConnectedAsync(call, Disconnected))[0];
        router.LocalGroup.Counters.Gets.Add(1);
        return (await router.ExecuteBatchAsync(call, cancellationToken))[0];
    }

    private int Add(PeerOperation operation, in CacheKey key, bool returnsValues = false)
    {
        int index = _entries.Count;
        CollectionsMarshal.SetCount(_entries, index + 1);
        if (index == _items.Length) Array.Resize(ref _items, 2 * index);
        _items[index].Key = key.WithSlot(router.LocalGroup.SlotMapping);
        ref Entry entry = ref Entries[index];
        entry.Operation = operation;
        entry.SentAs = index;
        entry.Series = IsSequential ? null : Series;
        entry.IsWrite = operation.IsWrite();
        entry.ReturnsValues = returnsValues || !entry.IsWrite;
        _hasOrder |= entry.IsWrite || IsSequential;
        if (entry.ReturnsValues) _unsentReads++;
        return index;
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
            Deadline deadline = router.CreateDeadline();
            if (round is [var lane]) Record(lane, await SendAsync(lane, deadline, cancellationToken));
            else await RunRoundAsync(round, deadline, cancellationToken);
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
        Dictionary<ulong, KeyUse>? uses = MayConflict() ? new(IsSequential ? 1 : expected) : null;
        List<Lane> round = [];
        long freeBytes = MaxValueBytes - _valueBytes;
        int repeatedReads = 0;
        int blocked = 0;
        bool hasFollowers = false;
        bool isOneSeries = true;
        for (int i = _firstUnfinished; i < entries.Length && blocked < MaxLookahead; i++)
        {
            ref Entry entry = ref entries[i];
            if (entry.State is State.Finished) continue;
            if (uses is not null && TryMergeSet(i, uses)) continue;

            isOneSeries &= entry.Series == entries[_firstUnfinished].Series;
            Conflict conflict = uses is null ? Conflict.None : FindConflict(i, uses);
            if (entry.Series is not null && !isOneSeries) conflict = Conflict.Blocked;
            bool isSent = conflict is not Conflict.Blocked && CanSend(entry, freeBytes);
            if (uses is not null) RegisterKeys(i, isSent, uses);
            if (conflict is Conflict.Blocked) blocked++;
            if (!isSent) continue;

            entry.IsFollower = conflict is Conflict.Follows;
            hasFollowers |= entry.IsFollower;
            if (entry.State is State.Omitted) repeatedReads++;
            freeBytes -= entry.OmittedLength;
            FindLane(round, entry, expected).Indexes.Add(i);
        }

        // A repeated read gets a share too, in case its value has grown in the meantime. In one ordered request, the
        // owner stops when the results have filled one half of the memory, so each item can get the other half.
        int shares = Math.Max(_unsentReads + repeatedReads, 1);
        if (IsSequential && hasFollowers) shares = 2;
        long share = Math.Max(freeBytes, 0) / shares;
        if (hasFollowers) MergeProcedureLanes(round);
        foreach (Lane lane in round) SetLimits(lane, share);
        return round;
    }

    // Returns false if the operations certainly have distinct keys, or only read. That saves a table of the keys.
    private bool MayConflict()
    {
        if (!_hasOrder) return false;
        KeyFilter seen = default;
        for (int i = _firstUnfinished; i < _entries.Count; i++)
        {
            ulong hash = GetConflictHash(_items[i].Key);
            if (seen.MayContain(hash) || Entries[i].Procedure?.Keys.Length > 1) return true;
            seen.Add(hash);
        }

        return false;
    }

    // If a plain set directly follows another on the same key, gives its value to the earlier set, and lets both share
    // one outcome.
    private bool TryMergeSet(int index, Dictionary<ulong, KeyUse> uses)
    {
        ref Entry entry = ref Entries[index];
        ref BatchItem item = ref _items[index];
        if (!IsPlainSet(index) || !uses.TryGetValue(GetConflictHash(item.Key), out KeyUse use)) return false;
        if (!IsPlainSet(use.LastIndex) || _items[use.LastIndex].Key != item.Key) return false;

        _items[use.LastIndex] = item;
        entry.SentAs = use.LastIndex;
        entry.State = State.Finished;
        return true;
    }

    private bool IsPlainSet(int index) =>
        Entries[index].Operation is PeerOperation.Set && _items[index].IsUnconditional;

    private ulong GetConflictHash(in CacheKey key) => IsSequential ? 0 : key.Hash;

    private bool IsExclusive(in Entry entry) => entry.IsWrite || (IsSequential && entry.Procedure is not null);

    private ReadOnlySpan<CacheKey> GetKeys(int index) => Entries[index].Procedure is { } procedure && !IsSequential
        ? procedure.Keys.AsSpan()
        : new ReadOnlySpan<CacheKey>(in _items[index].Key);

    // Only procedures on one key each are certain to travel in the same request, unless the group has one owner.
    private bool CanShareRequest(in Entry entry) =>
        entry.Procedure is { } procedure && (IsSequential || procedure.Keys.Length == 1) && !entry.IsHeld;

    private Conflict FindConflict(int index, Dictionary<ulong, KeyUse> uses)
    {
        ref Entry entry = ref Entries[index];
        foreach (ref readonly CacheKey key in GetKeys(index))
        {
            if (!uses.TryGetValue(GetConflictHash(key), out KeyUse use)) continue;
            if (!use.IsExclusive && !IsExclusive(entry)) continue;
            return use.CanBeFollowed && CanShareRequest(entry) ? Conflict.Follows : Conflict.Blocked;
        }

        return Conflict.None;
    }

    private void RegisterKeys(int index, bool isSent, Dictionary<ulong, KeyUse> uses)
    {
        ref Entry entry = ref Entries[index];
        bool canBeFollowed = isSent && CanShareRequest(entry);
        foreach (ref readonly CacheKey key in GetKeys(index))
        {
            ulong hash = GetConflictHash(key);
            ref KeyUse use = ref CollectionsMarshal.GetValueRefOrAddDefault(uses, hash, out bool isUsed);
            bool canAllBeFollowed = canBeFollowed && (!isUsed || use.CanBeFollowed);
            use = new KeyUse(index, use.IsExclusive || IsExclusive(entry), canAllBeFollowed);
        }
    }

    // Puts all procedures of a round into one lane, in their order.
    private static void MergeProcedureLanes(List<Lane> round)
    {
        List<Lane> lanes = round.FindAll(static lane => lane.Operation.IsProcedure());
        if (lanes.Count == 1) return;
        round.RemoveAll(lanes.Contains);
        round.Add(new Lane(PeerOperation.UpdateProcedure, [.. lanes.SelectMany(static lane => lane.Indexes).Order()]));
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

    // Sets the limits with which a lane's items are sent in this round.
    private void SetLimits(Lane lane, long share)
    {
        PeerReadOptions? options = null;
        foreach (int index in lane.Indexes)
        {
            ref Entry entry = ref Entries[index];
            ref BatchItem item = ref _items[index];
            bool isLimited = entry.ReturnsValues && MaxValueBytes != long.MaxValue;
            int maxLength = isLimited ? (int)Math.Min(entry.OmittedLength + share, MaxValueLength) : int.MaxValue;
            if (entry.Procedure is { } procedure)
            {
                int maxEarlierBytes = IsSequential ? int.CreateSaturating(share) : int.MaxValue;
                item.Detail = !isLimited && !entry.IsFollower ? procedure : procedure with
                {
                    MaxCopiedBytes = Math.Min(maxLength, procedure.MaxCopiedBytes),
                    MaxEarlierBytes = entry.IsFollower ? maxEarlierBytes : null,
                };
            }
            else if (isLimited)
            {
                if (options?.MaxLength != maxLength) options = new PeerReadOptions(MaxLength: maxLength);
                item.Detail = options;
                item.IsRepeated = entry.OmittedLength > 0;
            }
        }

        if (lane.Operation is PeerOperation.UpdateProcedure) ForbidRepeatingOvertakenReads(lane.Indexes);
    }

    // The router repeats a read whose reply was lost, but the read would then see the later writes of its request.
    private void ForbidRepeatingOvertakenReads(List<int> indexes)
    {
        if (indexes.TrueForAll(index => Entries[index].IsWrite)) return;
        HashSet<ulong> writtenLater = [];
        for (int i = indexes.Count - 1; i >= 0; i--)
        {
            var call = (PeerProcedure)_items[indexes[i]].Detail!;
            if (call.Kind is not ProcedureKind.ReadOnly)
            {
                writtenLater.UnionWith(call.Keys.Select(static key => key.Hash));
            }
            else if (Array.Exists(call.Keys, key => writtenLater.Contains(key.Hash)))
            {
                _items[indexes[i]].Detail = call with { Kind = ProcedureKind.Update };
            }
        }
    }

    private async ValueTask RunRoundAsync(List<Lane> round, Deadline deadline, CancellationToken cancellationToken)
    {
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
        bool endsWithClient = lane.Operation is PeerOperation.ReadProcedure && Disconnected.CanBeCanceled;
        CancellationToken token = endsWithClient ? Disconnected : cancellationToken;
        ValueTask<ItemOutcome[]> sending =
            router.ExecuteBatchAsync(lane.Operation, _items, lane.Indexes, deadline, token);
        return endsWithClient ? RequestRouter.FailIfDisconnectedAsync(sending, lane.Indexes.Count, token) : sending;
    }

    // There are no outcomes if shared frames have written their results into the items.
    private void Record(Lane lane, ItemOutcome[] outcomes)
    {
        for (int i = 0; i < lane.Indexes.Count; i++)
        {
            ref Entry entry = ref Entries[lane.Indexes[i]];
            ref BatchItem item = ref _items[lane.Indexes[i]];
            Invariant.Assert(entry.State is State.Waiting or State.Omitted, "A batch never repeats an answered write.");
            if (outcomes.Length > 0 && outcomes[i].Result.Status is PeerStatus.Skipped) continue;
            if (outcomes.Length > 0) item.SetOutcome(outcomes, i);
            if (entry.ReturnsValues)
            {
                if (entry.State is State.Waiting) _unsentReads--;
                _valueBytes += item.ResultLength;
                entry.OmittedLength = item.FrameStatus is null ? item.Outcome.OmittedLength : 0;
            }

            entry.State = item.FrameStatus is { } status ? GetState(entry, status) : GetState(entry, item.Outcome);
        }
    }

    private State GetState(in Entry entry, in ItemOutcome outcome)
    {
        // The caller may continue a procedure that found its keys locked, and later operations must not overtake it.
        if (outcome.IsLocked && entry.Procedure is not null) return State.Held;
        if (outcome.Error is not null) return State.Finished;
        if (entry.OmittedLength > 0) return entry.State is State.Waiting ? State.Omitted : State.Held;
        return GetState(entry, outcome.Result.Status);
    }

    private State GetState(in Entry entry, PeerStatus status)
    {
        bool isHeld = status switch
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
        public PeerOperation Operation;

        /// <summary>The call as it was added, without the limits of a round. Null for other operations.</summary>
        public PeerProcedure? Procedure;
        public State State;
        public bool IsHeld;
        public bool IsWrite;

        /// <summary>Whether the outcome counts against <see cref="MaxValueBytes"/>.</summary>
        public bool ReturnsValues;

        /// <summary>The index of the operation that is sent for this one. It differs only for a merged set.</summary>
        public int SentAs;

        /// <summary>The length of the value that the last attempt of a read omitted, or 0.</summary>
        public int OmittedLength;

        /// <inheritdoc cref="OrderedBatch.Series"/>
        public object? Series;

        /// <summary>Whether the round that is being planned sends this operation behind a conflicting one.</summary>
        public bool IsFollower;

        /// <summary>Whether a value was omitted only because of the batch's limits, and not the item's own.</summary>
        public readonly bool FitsOutsideBatch =>
            OmittedLength > 0 && OmittedLength <= (Procedure?.MaxCopiedBytes ?? int.MaxValue);
    }

    /// <summary>The unfinished operations on one key, as far as the planning of a round has come.</summary>
    /// <param name="LastIndex">The last of the operations.</param>
    /// <param name="IsExclusive">Whether any of them conflicts with reads.</param>
    /// <param name="CanBeFollowed">Whether the round sends them all in one request.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct KeyUse(int LastIndex, bool IsExclusive, bool CanBeFollowed);

    /// <summary>The operations of one kind in a round, which the router sends as one request for each owner.</summary>
    private sealed record Lane(PeerOperation Operation, List<int> Indexes);
}
