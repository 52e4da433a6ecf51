using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Ordering;

/// <summary>
/// Decides which operations an <see cref="OrderedBatch"/> sends in its next round, and with which limits. A planner
/// performs no I/O, and plans only one round.
/// </summary>
/// <param name="operations">All operations of the batch, in the order in which they were added.</param>
/// <param name="items">The item of each operation, into which the planner writes the limits.</param>
/// <param name="budget">A copy of the batch's budget, from which the planner deducts the repeated reads.</param>
/// <param name="isSequential">See <see cref="OrderedBatch.IsSequential"/>.</param>
internal ref struct OrderedBatchPlanner(
    Span<OrderedOperation> operations, BatchItem[] items, ValueBudget budget, bool isSequential)
{
    // A round has every operation that conflicts with no earlier unfinished operation, where two operations conflict
    // if they share a key and one of them writes:
    //
    //   added     SET a   GET b   GET a   DEL b   SET c
    //   round 1   SET a   GET b                   SET c
    //   round 2                   GET a   DEL b
    //
    // The router may send and resend the operations of a round in any order. Conflicts would therefore cost a round
    // trip each, but:
    //
    // * Of consecutive plain sets of a key, only the last value is sent.
    // * A procedure follows the procedures with which it conflicts in the same request. The owner skips it unless all
    //   earlier items have been executed, and the next round sends it again.
    //
    // A write never follows a read of its own key. If the owner failed before it replied, the read could not be
    // repeated, because it might then see the write.
    //
    // In a sequential batch, all operations count as using the same key. An operation of a series also waits for all
    // earlier operations outside its series, whatever their keys.

    /// <summary>
    /// The number of blocked operations after which a round looks no further. Without it, planning would take
    /// quadratic time for a large batch on one key.
    /// </summary>
    private const int MaxLookahead = 1024;

    private readonly Span<OrderedOperation> _operations = operations;

    /// <summary>The hashes of the keys that the round's read-only procedures use, or null if it has none.</summary>
    private HashSet<ulong>? _readKeys;

    /// <summary>How an operation depends on the earlier unfinished operations.</summary>
    private enum Conflict : byte
    {
        None,

        /// <summary>The operation can be sent behind them, in the same request.</summary>
        Follows,

        Blocked,
    }

    /// <summary>Returns the operations of the round, grouped by kind, or an empty list if none can be sent.</summary>
    /// <param name="first">The index of the first unfinished operation.</param>
    /// <param name="hasOrder">False if the order of the operations cannot matter, because they only read.</param>
    public List<Lane> Plan(int first, bool hasOrder)
    {
        int expected = Math.Min(_operations.Length - first, MaxLookahead);
        Dictionary<ulong, KeyUse>? uses = hasOrder && MayConflict(first) ? new(isSequential ? 1 : expected) : null;
        List<Lane> round = [];
        int blocked = 0;
        bool hasFollowers = false;
        bool isOneSeries = true;
        for (int i = first; i < _operations.Length && blocked < MaxLookahead; i++)
        {
            // 1. Skip the operations that need no request of their own.
            ref OrderedOperation operation = ref _operations[i];
            if (operation.IsFinished || (uses is not null && TryMergeSet(i, uses))) continue;

            // 2. Decide whether to send the operation. Even if it is not sent, it blocks later operations on its keys.
            isOneSeries &= operation.Series == _operations[first].Series;
            Conflict conflict = uses is null ? Conflict.None : FindConflict(i, uses);
            if (operation.Series is not null && !isOneSeries) conflict = Conflict.Blocked;
            bool isSent = conflict is not Conflict.Blocked && operation.CanSend(budget);
            if (uses is not null) RegisterKeys(i, isSent, uses);
            if (conflict is Conflict.Blocked) blocked++;
            if (!isSent) continue;

            // 3. Add the operation to its lane. A repeated read gets the length of its omitted value, and also a share
            //    of the free bytes, in case the value has grown in the meantime.
            operation.IsFollower = conflict is Conflict.Follows;
            hasFollowers |= operation.IsFollower;
            if (operation.State is OperationState.Omitted) budget.PendingReads++;
            budget.FreeBytes -= operation.OmittedLength;
            FindLane(round, operation, expected).Indexes.Add(i);
        }

        // 4. Divide the free bytes among the reads. In one ordered request, the owner stops when the results have
        //    filled one half of the memory, so each item can get the other half.
        int shares = isSequential && hasFollowers ? 2 : Math.Max(budget.PendingReads, 1);
        long share = Math.Max(budget.FreeBytes, 0) / shares;
        if (hasFollowers) MergeProcedureLanes(round);
        foreach (Lane lane in round) SetLimits(lane, share);
        return round;
    }

    // Returns false if the operations certainly have distinct keys. That saves a table of the keys.
    private readonly bool MayConflict(int first)
    {
        KeyFilter seen = default;
        for (int i = first; i < _operations.Length; i++)
        {
            ulong hash = GetConflictHash(items[i].Key);
            if (seen.MayContain(hash) || _operations[i].Procedure?.Keys.Length > 1) return true;
            seen.Add(hash);
        }

        return false;
    }

    // If a plain set directly follows another on the same key, gives its value to the earlier set, and lets both share
    // one outcome.
    private readonly bool TryMergeSet(int index, Dictionary<ulong, KeyUse> uses)
    {
        ref OrderedOperation operation = ref _operations[index];
        ref BatchItem item = ref items[index];
        if (!IsPlainSet(index) || !uses.TryGetValue(GetConflictHash(item.Key), out KeyUse use)) return false;
        if (!IsPlainSet(use.LastIndex) || items[use.LastIndex].Key != item.Key) return false;

        items[use.LastIndex] = item;
        operation.SentAs = use.LastIndex;
        operation.State = OperationState.Finished;
        return true;
    }

    private readonly bool IsPlainSet(int index) =>
        _operations[index].Kind is PeerOperation.Set && items[index].IsUnconditional;

    private readonly ulong GetConflictHash(in CacheKey key) => isSequential ? 0 : key.Hash;

    private readonly bool IsExclusive(in OrderedOperation operation) =>
        operation.IsWrite || (isSequential && operation.Procedure is not null);

    private readonly ReadOnlySpan<CacheKey> GetKeys(int index) =>
        _operations[index].Procedure is { } call && !isSequential
            ? call.Keys.AsSpan()
            : new ReadOnlySpan<CacheKey>(in items[index].Key);

    // Only procedures on one key each are certain to travel in the same request, unless the group has one owner.
    private readonly bool CanShareRequest(in OrderedOperation operation) =>
        operation.Procedure is { } procedure && (isSequential || procedure.Keys.Length == 1) && !operation.IsAlwaysHeld;

    private readonly Conflict FindConflict(int index, Dictionary<ulong, KeyUse> uses)
    {
        ref OrderedOperation operation = ref _operations[index];
        foreach (ref readonly CacheKey key in GetKeys(index))
        {
            if (!uses.TryGetValue(GetConflictHash(key), out KeyUse use)) continue;
            if (!use.IsExclusive && !IsExclusive(operation)) continue;
            bool canFollow = use.CanBeFollowed && CanShareRequest(operation) && !WritesReadKey(operation);
            return canFollow ? Conflict.Follows : Conflict.Blocked;
        }

        return Conflict.None;
    }

    private readonly bool WritesReadKey(in OrderedOperation operation)
    {
        if (!operation.IsWrite || _readKeys is null) return false;
        foreach (ref readonly CacheKey key in operation.Procedure!.Keys.AsSpan())
        {
            if (_readKeys.Contains(key.Hash)) return true;
        }

        return false;
    }

    private void RegisterKeys(int index, bool isSent, Dictionary<ulong, KeyUse> uses)
    {
        ref OrderedOperation operation = ref _operations[index];
        bool canBeFollowed = isSent && CanShareRequest(operation);
        foreach (ref readonly CacheKey key in GetKeys(index))
        {
            ulong hash = GetConflictHash(key);
            ref KeyUse use = ref CollectionsMarshal.GetValueRefOrAddDefault(uses, hash, out bool isUsed);
            bool canAllBeFollowed = canBeFollowed && (!isUsed || use.CanBeFollowed);
            use = new KeyUse(index, use.IsExclusive || IsExclusive(operation), canAllBeFollowed);
        }

        if (!canBeFollowed || operation.IsWrite) return;
        _readKeys ??= [];
        foreach (ref readonly CacheKey key in operation.Procedure!.Keys.AsSpan()) _readKeys.Add(key.Hash);
    }

    // Puts all procedures of a round into one lane, in their order.
    private static void MergeProcedureLanes(List<Lane> round)
    {
        List<Lane> lanes = round.FindAll(static lane => lane.Operation.IsProcedure());
        if (lanes.Count == 1) return;
        round.RemoveAll(lanes.Contains);
        round.Add(new Lane(PeerOperation.UpdateProcedure, [.. lanes.SelectMany(static lane => lane.Indexes).Order()]));
    }

    private static Lane FindLane(List<Lane> round, in OrderedOperation operation, int capacity)
    {
        foreach (Lane lane in round)
        {
            if (lane.Operation == operation.Kind) return lane;
        }

        round.Add(new Lane(operation.Kind, new List<int>(capacity)));
        return round[^1];
    }

    // Sets the limits with which a lane's items are sent in this round.
    private readonly void SetLimits(Lane lane, long share)
    {
        PeerReadOptions? options = null;
        foreach (int index in lane.Indexes)
        {
            ref OrderedOperation operation = ref _operations[index];
            ref BatchItem item = ref items[index];
            bool isLimited = operation.ReturnsValues && budget.IsLimited;
            int maxLength = isLimited ? budget.LimitLength(operation.OmittedLength + share) : int.MaxValue;
            if (operation.Procedure is { } procedure)
            {
                int maxEarlierBytes = isSequential ? int.CreateSaturating(share) : int.MaxValue;
                item.Detail = !isLimited && !operation.IsFollower ? procedure : procedure with
                {
                    MaxCopiedBytes = Math.Min(maxLength, procedure.MaxCopiedBytes),
                    MaxEarlierBytes = operation.IsFollower ? maxEarlierBytes : null,
                };
            }
            else if (isLimited)
            {
                if (options?.MaxLength != maxLength) options = new PeerReadOptions(MaxLength: maxLength);
                item.Detail = options;
                item.IsRepeated = operation.OmittedLength > 0;
            }
        }
    }

    /// <summary>The unfinished operations on one key, as far as the planning of a round has come.</summary>
    /// <param name="LastIndex">The last of the operations.</param>
    /// <param name="IsExclusive">Whether any of them conflicts with reads.</param>
    /// <param name="CanBeFollowed">Whether the round sends them all in one request.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct KeyUse(int LastIndex, bool IsExclusive, bool CanBeFollowed);
}

/// <summary>The operations of one kind in a round, which the router sends as one request for each owner.</summary>
internal sealed record Lane(PeerOperation Operation, List<int> Indexes);
