namespace Pinyon.TestKit.Histories;

/// <summary>
/// Checks the reads and updates that overlap a change: each finds a value that was current when the change began, or
/// that was written since.
/// </summary>
internal sealed class DisputedReadRule
{
    //   set 1   |--|
    //   set 2         |--|                       Set 2 is the anchor: the last operation that had certainly taken
    //   change              |--------------|     effect when the change began. Writes that were over before the anchor
    //   set 3                  |--|              started are out of date. The get may return 2 or 3, but not 1.
    //   get                          |--|
    //
    // In a register, a get outside of all changes is an anchor too. An append reports no value, and an increment may
    // have lost its reply or been repeated. A value that no operation has reported is therefore traced back through
    // such updates, until a reported value is reached.

    /// <summary>The number of values after which a search through updates gives up.</summary>
    private const int MaxTracedValues = 200_000;

    private readonly IReadOnlyList<Operation> _operations;
    private readonly Consistency _consistency;
    private readonly Operation[] _changes;
    private readonly ILookup<long?, Effect> _sources;
    private readonly List<Effect> _anchors = [];
    private readonly List<Effect> _updates = [];

    public DisputedReadRule(IReadOnlyList<Operation> operations, Consistency consistency)
    {
        _operations = operations;
        _consistency = consistency;
        _changes = [.. operations.Where(operation => operation.Kind is OperationKind.Change)];
        List<Effect> sources = [];
        foreach (Operation operation in operations)
        {
            if (operation.Outcome is OperationOutcome.Failed || operation.Kind is OperationKind.Expire) continue;
            if (!operation.IsWrite && !IsReliable(operation)) continue;

            Operation? dispute = operation is { IsWrite: true, Kind: not OperationKind.Change }
                ? Disputes.FindDispute(operation, _changes)
                : null;
            var effect = new Effect(operation, dispute);
            if (operation.HasKnownResult) sources.Add(effect);
            if (operation.IsRelative && (dispute is not null || !operation.HasKnownResult)) _updates.Add(effect);
            if (IsAnchor(operation, dispute)) _anchors.Add(effect);
        }

        _sources = sources.ToLookup(source => source.Operation.Value);
    }

    /// <summary>Returns the first operation that breaks the rule with the operations that show it, or null.</summary>
    public Operation[]? FindViolation()
    {
        foreach (Operation read in _operations.Where(operation => operation.HasFoundValue))
        {
            Operation[] changes = Array.FindAll(_changes, read.Overlaps);
            if (changes.Length == 0 || (read.Found is null && changes.Any(MayMissDuring))) continue;

            long since = changes.Min(change => GetEarliestVisibleOrder(read, change));
            if (IsPossible(read.Found, since, read.End.Order)) continue;

            IEnumerable<Operation> anchor = FindAnchor(since) is { } found ? [found.Operation] : [];
            IEnumerable<Operation> sources = _sources[read.Found].Select(source => source.Operation)
                .Where(source => source.IsWrite && source.Start.Order < read.End.Order);
            return [.. sources.TakeLast(1).Union(anchor).Union(changes), read];
        }

        return null;
    }

    /// <summary>Returns whether updates may have produced <paramref name="value"/> during a change.</summary>
    public bool MayBeUnreportedResult(long value, Operation change) => _updates.Exists(update =>
        ReferenceEquals(update.Dispute, change)
        && update.Operation.TryUndo(value, out long? before)
        && ((before is null && MayMissDuring(change)) || IsPossible(before, update.Since, update.Latest)));

    private bool IsReliable(Operation get) => get.IsCertain && _consistency.IsRegister
        && (get.Value is not null || !_consistency.MayLose)
        && !Array.Exists(_changes, get.Overlaps);

    private bool IsAnchor(Operation operation, Operation? dispute) => dispute is null
        ? operation.IsCertain && !MayHaveReadUnreplicatedWrite(operation)
        : Disputes.IsDurable(operation, dispute);

    // An owner serves a write before its replicas have it. They can miss the write if a failure begins meanwhile.
    private bool MayHaveReadUnreplicatedWrite(Operation get) => ChangesNothing(get) && _operations
        .Where(write => write is { IsWrite: true, Kind: not OperationKind.Change } && write.Overlaps(get))
        .Where(write => !write.HasKnownResult || write.Value == get.Value)
        .Any(write => Disputes.FindDispute(write, _changes)?.Start.Order > get.End.Order);

    // A get-and-remove of a missing key stores no tombstone, so it does not wait for the replicas.
    private static bool ChangesNothing(Operation operation) =>
        !operation.IsWrite || operation is { Kind: OperationKind.GetAndRemove, Before: null };

    private bool MayMissDuring(Operation change) =>
        _consistency.MayLose || change.Excuse.MayMiss || change.Outcome is not OperationOutcome.Failed;

    /// <summary>Returns the <see cref="Moment.Order"/> of the oldest state that a read may see.</summary>
    private long GetEarliestVisibleOrder(Operation read, Operation change)
    {
        long since = Math.Min(read.Start.Order, change.Start.Order);
        if (change.Excuse.MaxCopyLag > TimeSpan.Zero)
        {
            since = Math.Min(since, GetLastEndBefore(change.Start.Time - change.Excuse.MaxCopyLag) + 1);
        }

        return since;
    }

    /// <summary>Returns the order at which the last operation before <paramref name="time"/> ended, or 0.</summary>
    private long GetLastEndBefore(TimeSpan time) => _operations.Max(each => each.End.Time < time ? each.End.Order : 0);

    private Effect? FindAnchor(long since)
    {
        Effect? last = null;
        foreach (Effect anchor in _anchors)
        {
            if (anchor.Latest < since && anchor.Start > (last?.Start ?? -1)) last = anchor;
        }

        return last;
    }

    /// <summary>Returns whether the key may have had a value at some time between two orders.</summary>
    private bool IsPossible(long? value, long since, long until) =>
        Trace(value, since, until, withRepetitions: false) || Trace(value, since, until, withRepetitions: true);

    // Searches breadth-first, because most values need only one or two updates.
    private bool Trace(long? value, long since, long until, bool withRepetitions)
    {
        HashSet<long?> seen = [value];
        Queue<(long? Value, long Since)> open = new([(value, since)]);
        while (seen.Count < MaxTracedValues && open.TryDequeue(out (long? Value, long Since) next))
        {
            Effect? anchor = FindAnchor(next.Since);
            bool IsVisible(Effect effect) => effect.Start < until && effect.Latest >= (anchor?.Start ?? 0);
            if ((next.Value is null && anchor is null) || _sources[next.Value].Any(IsVisible)) return true;

            foreach (Effect update in _updates.Where(IsVisible))
            {
                if (update.Operation.HasKnownResult && !withRepetitions) continue;
                if (next.Value is not { } after || !update.Operation.TryUndo(after, out long? before)) continue;
                if (before is null && update.Dispute is { } change && MayMissDuring(change)) return true;
                if (seen.Add(before)) open.Enqueue((before, update.Since));
            }
        }

        return false;
    }

    /// <summary>An operation, and the change during which it may take effect late.</summary>
    private sealed record Effect(Operation Operation, Operation? Dispute)
    {
        public long Start => Operation.Start.Order;

        /// <summary>The order of the oldest state on which an update may be based.</summary>
        public long Since => Math.Min(Start, Dispute?.Start.Order ?? Start);

        /// <summary>The order after which the operation can no longer take effect.</summary>
        public long Latest { get; } =
            Dispute is null ? Operation.Latest : Math.Max(Operation.End.Order, Dispute.End.Order);
    }
}
