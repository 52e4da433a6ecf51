namespace Pinyon.TestKit.Histories;

/// <summary>Relaxes a history for the periods in which two members may serve one key.</summary>
internal static class Disputes
{
    // A dispute is an operation of the kind Change: a failure, and the time that the members then have to converge. Its
    // Excuse lists the documented exceptions that apply. Relax returns the history that must satisfy the usual rules:
    //
    // * Reads during a dispute are removed. DisputedReadRule checks them, and the values that updates have found.
    // * After the dispute, the key has the value of one of the writes during the dispute. If clocks are right, that is
    //   not a write that a later set or delete has overwritten. The value from before the dispute survives only if no
    //   set or delete was acknowledged, or if writes may be lost.
    // * A write that outlasts the dispute may take effect again until it completes: it is retried if its member is
    //   lost, although that member may have applied it.
    // * An update may be lost or repeated. It counts as an optional write of its result.
    // * The entry may be lost once, if the outcome of the change allows that.
    // * A load that starts during the dispute may appear to have read its origin as late as the end of the dispute.
    //
    // Versions do not order writes across a change of owner, so they are removed.

    /// <summary>The time between two writes after which correct clocks give the later one a higher version.</summary>
    private static readonly TimeSpan ClockResolution = TimeSpan.FromMilliseconds(5);

    /// <summary>Returns the operations of one key, without the results that a dispute makes uncheckable.</summary>
    public static Operation[] Relax(IReadOnlyList<Operation> operations, Consistency consistency)
    {
        Operation[] changes = [.. operations.Where(operation => operation.Kind is OperationKind.Change)];
        if (changes.Length == 0) return [.. operations];

        List<Operation> relaxed = [.. changes];
        relaxed.AddRange(operations.Where(operation => !operation.IsWrite && !changes.Any(operation.Overlaps)));
        Operation[] writes = [.. operations.Where(each => each is { IsWrite: true, Kind: not OperationKind.Change })];
        foreach (var group in writes.GroupBy(write => FindDispute(write, changes), ReferenceEqualityComparer.Instance))
        {
            relaxed.AddRange(group.Key is Operation change ? RelaxWrites([.. group], change) : group);
        }

        relaxed.AddRange(FindUnreportedResults(operations, relaxed, consistency));
        return [.. relaxed.Select(operation => operation.Version == 0 ? operation : operation with { Version = 0 })];
    }

    /// <summary>Returns the last change that relaxes the rules for <paramref name="write"/>, or null.</summary>
    public static Operation? FindDispute(Operation write, Operation[] changes)
    {
        long end = write.Kind is OperationKind.Load ? write.Latest : write.End.Order;
        Operation? last = null;
        foreach (Operation change in changes)
        {
            bool overlaps = write.Start.Order <= change.End.Order && change.Start.Order <= end;
            if (!overlaps) continue;
            if (last is null || change.End.Order > last.End.Order) last = change;
        }

        return last;
    }

    private static IEnumerable<Operation> RelaxWrites(Operation[] writes, Operation change)
    {
        Operation[] durable = [.. writes.Where(write => IsDurable(write, change))];
        Operation? last = durable.MaxBy(write => write.Start.Order);
        Operation? lastCompleted =
            durable.Where(write => write.End.Order < change.End.Order).MaxBy(write => write.Start.Order);
        bool mayForgetLast = change.Excuse.LoadsExpire && IsReplacedByLoad(last, writes);
        foreach (Operation write in writes.Where(write => write.Outcome is not OperationOutcome.Failed))
        {
            bool isInside = change.Start.Order < write.Start.Order && write.End.Order < change.End.Order;
            long until = Math.Max(write.DisputedUntil, change.End.Order);
            if (write.Kind is OperationKind.Load or OperationKind.Expire)
            {
                yield return write with { DisputedUntil = until };
                continue;
            }

            // Nothing is observed inside the dispute, so one write that must take effect stands for all of them.
            if (!isInside || ReferenceEquals(write, last))
            {
                bool mayBeLost = write.IsCertain && !write.IsUpdate && change.Excuse.MayLoseWrites;
                Operation first = mayBeLost ? write with { Kind = OperationKind.Load } : write;
                yield return first with { DisputedUntil = Math.Max(until, write.End.Order) };
            }

            if (!write.HasKnownResult) continue;
            if (mayForgetLast || !IsOverwritten(write, last, change))
            {
                yield return Repeat(write, change);
            }
            else if (!IsOverwritten(write, lastCompleted, change))
            {
                // The last write outlasts the dispute, so this value remains until that write takes effect.
                yield return write with { Kind = OperationKind.Load, DisputedUntil = write.End.Order };
            }
        }
    }

    /// <summary>Returns whether no value from before <paramref name="change"/> can survive a write.</summary>
    public static bool IsDurable(Operation write, Operation change) =>
        write is { Kind: OperationKind.Set or OperationKind.Delete, IsCertain: true } && !change.Excuse.MayLoseWrites;

    private static bool IsReplacedByLoad(Operation? last, Operation[] writes) => last is { Kind: OperationKind.Delete }
        && writes.Any(write => write.Kind is OperationKind.Load && write.End.Order > last.Start.Order);

    private static bool IsOverwritten(Operation write, Operation? last, Operation change) =>
        write.IsCertain && !change.Excuse.MayReorderWrites && write.End.Time + ClockResolution < last?.Start.Time;

    /// <summary>
    /// Returns an optional repetition of a write: no earlier than the start of the change, and no later than the end of
    /// both the write and the change.
    /// </summary>
    private static Operation Repeat(Operation write, Operation change)
    {
        Moment end = write.End.Order > change.End.Order ? write.End : change.End;
        return write with
        {
            Start = write.Start.Order > change.Start.Order ? write.Start : change.Start,
            End = end,
            Client = $"{write.Client}, {write.Kind} at {write.Start.Time.TotalSeconds:F3} s",
            Kind = OperationKind.Load, // like a load, the repetition is optional
            Outcome = OperationOutcome.Acknowledged,
            DisputedUntil = end.Order,
        };
    }

    /// <summary>
    /// Returns an optional write for each value that was observed after a dispute, and that increments or appends may
    /// have produced during the dispute without reporting it.
    /// </summary>
    private static Operation[] FindUnreportedResults(
        IReadOnlyList<Operation> operations, List<Operation> relaxed, Consistency consistency)
    {
        if (!operations.Any(operation => operation.IsRelative)) return [];

        var rule = new DisputedReadRule(operations, consistency);
        var written = operations.Where(each => each.IsWrite && each.HasKnownResult).Select(each => each.Value);
        long?[] unexplained =
            [.. relaxed.Where(each => each.HasFoundValue).Select(each => each.Found).Except([null, .. written])];
        return
        [
            .. from change in relaxed
               where change.Kind is OperationKind.Change
               from value in unexplained
               where rule.MayBeUnreportedResult(value!.Value, change)
               select change with
               {
                   Client = "updates during the change",
                   Kind = OperationKind.Load,
                   Value = value,
                   Outcome = OperationOutcome.Acknowledged,
                   DisputedUntil = change.End.Order,
               },
        ];
    }
}
