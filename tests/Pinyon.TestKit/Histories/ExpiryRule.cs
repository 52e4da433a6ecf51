namespace Pinyon.TestKit.Histories;

/// <summary>Checks the expiration guarantee: a value is never returned after its time to live has passed.</summary>
internal static class ExpiryRule
{
    // The history does not show which value an expire applied to, but this pattern is always a violation:
    //
    //   set 1     |---|
    //   expire         |--------|
    //   get → 1                      300 ms   |---|
    //
    // Value 1, or a later value, expires at most 300 ms after the expire completes, unless another expire may have
    // followed. If the expire applied to a later value, the get is stale, which is also a violation.

    /// <summary>Returns the gets that break the rule.</summary>
    /// <param name="operations">The operations of one key.</param>
    /// <param name="slack">
    /// How much later a value may expire at a member because it was in transit to that member.
    /// </param>
    public static IEnumerable<Operation> Broken(IReadOnlyList<Operation> operations, TimeSpan slack) =>
        from get in operations
        where get is { Kind: OperationKind.Get, IsCertain: true, Value: not null } && !IsDuringAChange(operations, get)
        where operations.Any(set => set.IsWrite && set.IsCertain && set.Value == get.Value
            && operations.Any(expire => IsOver(set, expire, get, slack)
                && !IsDuringAChange(operations, expire)
                && !MayHaveBeenUndone(operations, expire, get)))
        select get;

    // An owner and its fallback node do not see each other's expires, as with any other write.
    private static bool IsDuringAChange(IReadOnlyList<Operation> operations, Operation operation) =>
        operations.Any(change => change.Kind is OperationKind.Change && change.Overlaps(operation));

    private static bool IsOver(Operation set, Operation expire, Operation get, TimeSpan slack) =>
        expire is { Kind: OperationKind.Expire, IsCertain: true }
        && set.End.Order < expire.Start.Order
        && expire.End.Time + TimeSpan.FromMilliseconds(expire.Argument) + slack < get.Start.Time;

    private static bool MayHaveBeenUndone(IReadOnlyList<Operation> operations, Operation expire, Operation get) =>
        operations.Any(other => other != expire && other.Kind is OperationKind.Expire
            && other.Latest > expire.Start.Order && other.Start.Order < get.End.Order);
}
