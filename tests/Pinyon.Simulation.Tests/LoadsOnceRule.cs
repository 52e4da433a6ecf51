using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>P2 without failures and expiry: a key is loaded again only after a write.</summary>
/// <remarks>
/// A load begins where there is neither entry nor flight. After a successful load there is one of the two, until a
/// write removes the entry, or detaches the flight so that its result is not stored. So between the beginnings of two
/// loads of a key there is a write of it.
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

    /// <summary>The same for keys that are only read: each loss of a member allows one more load (I8), and so does the
    /// start of one. A load whose process froze beyond its time limit has failed, and does not count.</summary>
    /// <exception cref="InvalidOperationException">There are more loads.</exception>
    public static void CheckDuringLosses(string key, IReadOnlyList<Operation> operations)
    {
        Operation[] loads = [.. Of(OperationKind.Load, operations)
            .Where(load => load.End.Time - load.Start.Time < SimulatedLoader.Limit)];
        List<Operation> losses = [.. Of(OperationKind.Change, operations)];
        foreach ((Operation first, Operation second) in loads.Zip(loads.Skip(1)))
        {
            int loss = losses.FindIndex(
                each => each.Start.Order < second.End.Order && each.End.Order > first.Start.Order);
            if (loss < 0)
            {
                string diagram = TimeDiagram.Draw([.. loads, .. Of(OperationKind.Change, operations)]);
                throw new InvalidOperationException($"'{key}' was loaded too often:\n{diagram}");
            }

            losses.RemoveAt(loss);
        }
    }

    private static Operation[] Of(OperationKind kind, IEnumerable<Operation> operations) =>
        [.. operations.Where(operation => operation.Kind == kind).OrderBy(operation => operation.Start.Order)];
}
