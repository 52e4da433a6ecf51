namespace Pinyon.TestKit.Histories;

/// <summary>What a history promises while members disagree about a key's owner: as long as a change takes.</summary>
internal static class Disputes
{
    // P3 holds while all members agree. From the first member that sees a change of owners to the last, and until each
    // replica that missed a write has learned of it, the last owner and the next one may both serve the key:
    //
    //   * gets in this time say nothing
    //   * a write in this time takes effect, at one of the two, and may come again as late as the end of this time:
    //     what the other one had may be what remains. If it lasts longer, it may come again as long as it lasts: it is
    //     sent again when its member was lost, which may have applied it (R5)
    //   * once in this time the entry may be lost, if the change says so
    //   * a load that began in this time may have read its origin, to others' eyes, as late as its end
    //
    // An update in this time builds on what only one of the two had. What follows it is not checked.
    //
    // So what is there afterwards is nothing, or a write in this time, or one of before if none followed it. As soon as
    // all agree, everything holds as ever: what was lost does not come back, and what is seen is the last write. Where
    // an owner changes, versions say nothing about an order, so they are left out.

    /// <summary>The operations of one key, with what proves nothing left out.</summary>
    public static Operation[] Relax(IReadOnlyList<Operation> operations)
    {
        long end = operations
            .Where(change => change.Kind is OperationKind.Change
                && operations.Any(operation => operation.IsRelative && Overlap(operation, change)))
            .Select(change => change.Start.Order).DefaultIfEmpty(long.MaxValue).Min();
        if (end < long.MaxValue) operations = OffendingWindow.Until(operations, end - 1);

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

    /// <summary>The same write, where it may come again: not before the change, and not after both.</summary>
    private static Operation Again(Operation write, Operation change)
    {
        Moment end = write.End.Order > change.End.Order ? write.End : change.End;
        return write with
        {
            Start = write.Start.Order > change.Start.Order ? write.Start : change.Start,
            End = end,
            Client = $"{write.Client}, again",
            Kind = OperationKind.Load,   // as a load: it may be kept or not
            Outcome = OperationOutcome.Acknowledged,
            DisputedUntil = end.Order,
        };
    }

    private static bool Overlap(Operation operation, Operation change) =>
        operation.Start.Order <= change.End.Order && operation.End.Order >= change.Start.Order;
}
