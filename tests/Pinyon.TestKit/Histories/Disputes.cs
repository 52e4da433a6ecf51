namespace Pinyon.TestKit.Histories;

/// <summary>Relaxes a history for the periods in which members disagree about the owner of a key.</summary>
internal static class Disputes
{
    // The read-your-writes guarantee holds while all members agree. A dispute lasts from the first member that sees a
    // change of owner to the last, and until every replica has received the writes that it missed. During a dispute,
    // both the old and the new owner may serve the key, so:
    //
    // * Gets are not checked.
    // * A write takes effect at one of the two owners, and may take effect again until the dispute ends, because either
    //   owner's entry may survive. A write that outlasts the dispute may take effect again until it completes: it is
    //   retried if its member is lost, although that member may have applied it.
    // * The entry may be lost once, if the outcome of the change allows that.
    // * A load that starts during the dispute may appear to have read its origin as late as the end of the dispute.
    //
    // An update during a dispute is based on the entry of only one owner, so later operations are not checked.
    //
    // After the dispute, the key is missing, has a value written during the dispute, or has an earlier value that no
    // write replaced. Once all members agree, the usual rules apply again: lost entries do not reappear, and gets
    // return the last write. Versions do not order writes across a change of owner, so they are removed.

    /// <summary>Returns the operations of one key, without the results that a dispute makes uncheckable.</summary>
    public static Operation[] Relax(IReadOnlyList<Operation> operations)
    {
        long end = operations
            .Where(change => change.Kind is OperationKind.Change
                && operations.Any(operation => operation.IsRelative && Overlap(operation, change)))
            .Select(change => change.Start.Order).DefaultIfEmpty(long.MaxValue).Min();
        if (end < long.MaxValue) operations = CounterexampleFinder.Until(operations, end - 1);

        Operation[] changes = [.. operations.Where(operation => operation.Kind is OperationKind.Change)];
        return changes.Length == 0
            ? [.. operations]
            : [.. operations
                .Where(operation => operation.IsWrite || !Array.Exists(changes, change => Overlap(operation, change)))
                .SelectMany(operation => Relax(operation, changes))];
    }

    private static IEnumerable<Operation> Relax(Operation operation, Operation[] changes)
    {
        operation = operation with { Version = 0 };
        if (operation.Kind is OperationKind.Change) return [operation];

        Operation[] disputes = operation.IsWrite
            ? [.. changes.Where(change => operation.Kind is OperationKind.Load
                ? change.Start.Order <= operation.Latest && operation.Start.Order <= change.End.Order
                : Overlap(operation, change))]
            : [];
        if (disputes.Length == 0) return [operation];

        long until = Math.Max(operation.DisputedUntil, disputes.Max(change => change.End.Order));
        operation = operation with { DisputedUntil = until };
        return operation.Kind is OperationKind.Set or OperationKind.Delete
            && operation.Outcome is not OperationOutcome.Failed
            ? [operation, .. disputes.Select(change => Again(operation, change))]
            : [operation];
    }

    /// <summary>
    /// Returns a possible repetition of a write: no earlier than the start of the change, and no later than the end of
    /// both the write and the change.
    /// </summary>
    private static Operation Again(Operation write, Operation change)
    {
        Moment end = write.End.Order > change.End.Order ? write.End : change.End;
        return write with
        {
            Start = write.Start.Order > change.Start.Order ? write.Start : change.Start,
            End = end,
            Client = $"{write.Client}, again",
            Kind = OperationKind.Load, // like a load, the repetition is optional
            Outcome = OperationOutcome.Acknowledged,
            DisputedUntil = end.Order,
        };
    }

    private static bool Overlap(Operation operation, Operation change) =>
        operation.Start.Order <= change.End.Order && operation.End.Order >= change.Start.Order;
}
