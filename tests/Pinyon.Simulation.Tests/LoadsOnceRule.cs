using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the single-load guarantee without failures and expiration: a key is reloaded only after a write.
/// </summary>
/// <remarks>
/// A load starts only if the key has neither an entry nor a flight. After a successful load it has one of the two,
/// until a write removes the entry or detaches the flight. There must therefore be a write between the starts of two
/// loads of a key.
/// </remarks>
internal static class LoadsOnceRule
{
    /// <exception cref="InvalidOperationException">A key was loaded twice without a write in between.</exception>
    public static void Check(string key, IReadOnlyList<Operation> operations)
    {
        Operation[] loads = Of(OperationKind.Load, operations);
        Operation[] writes = [.. operations
            .Where(operation => operation.Kind is OperationKind.Set or OperationKind.Delete)];
        foreach ((Operation first, Operation second) in loads.Zip(loads.Skip(1)))
        {
            if (!Array.Exists(writes, write =>
                write.Start.Order < second.Start.Order && write.Latest > first.Start.Order))
            {
                throw new InvalidOperationException(
                    $"'{key}' was loaded twice without a write in between:\n{TimeDiagram.Draw([first, second])}");
            }
        }
    }

    /// <summary>
    /// Checks keys that are only read. Each failure allows the number of loads in its <see cref="Excuse"/>. A load
    /// whose process was frozen beyond the load timeout has failed and does not count.
    /// </summary>
    /// <exception cref="RuleException">A key was loaded too often.</exception>
    public static void CheckDuringLosses(string key, IReadOnlyList<Operation> operations)
    {
        Operation[] loads = [.. Of(OperationKind.Load, operations)
            .Where(load => load.End.Time - load.Start.Time < SimulatedLoader.Limit)];
        Operation[] changes = Of(OperationKind.Change, operations);
        List<Operation> losses = [.. changes.SelectMany(each => Enumerable.Repeat(each, each.Excuse.Reloads))];
        List<Operation> returns = [.. changes.SelectMany(each => Enumerable.Repeat(each, each.Excuse.FallbackReloads))];
        foreach ((Operation first, Operation second) in loads.Zip(loads.Skip(1)))
        {
            // The owner's load can come before, between or after the two loads of the fallback node.
            Operation? own = loads.LastOrDefault(
                load => load.Client == second.Client && load.Start.Order < second.Start.Order);
            if (own is not null && TryRemove(returns, each => own.Overlaps(each) && second.Overlaps(each))) continue;
            if (TryRemove(losses, each => each.Start.Order < second.End.Order && each.End.Order > first.Start.Order))
            {
                continue;
            }

            throw new RuleException($"'{key}' was loaded too often.", TimeDiagram.Draw([.. loads, .. changes]));
        }
    }

    private static bool TryRemove(List<Operation> changes, Predicate<Operation> matches)
    {
        int index = changes.FindIndex(matches);
        if (index >= 0) changes.RemoveAt(index);
        return index >= 0;
    }

    private static Operation[] Of(OperationKind kind, IEnumerable<Operation> operations) =>
        [.. operations.Where(operation => operation.Kind == kind).OrderBy(operation => operation.Start.Order)];
}
