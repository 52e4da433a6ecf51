using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks that transactions are atomic. Every other key has a twin in the same slot, and clients always write the same
/// value to both in one transaction.
/// </summary>
/// <remarks>
/// If transactions are atomic for readers, writers and near caches, a key and its twin behave like one register. A
/// failover can expose part of a transaction, so the check ends at the first change of the key's owner that the history
/// records. The two keys are still checked separately after that change.
/// </remarks>
internal static class Twins
{
    /// <summary>Returns <paramref name="key"/>, followed by its twin if it has one.</summary>
    public static string[] WithTwin(string key) => key[^1] % 2 == 0 ? [key] : [key, $"{{{key}}}twin"];

    /// <summary>Throws if an operation has seen part of a transaction.</summary>
    public static void Check(HistoryRecorder history, Consistency consistency)
    {
        Dictionary<string, IReadOnlyList<Operation>> histories = [];
        history.Visit(histories.Add);
        foreach ((string key, IReadOnlyList<Operation> operations) in histories)
        {
            if (WithTwin(key) is not [_, var twin] || !histories.TryGetValue(twin, out var twinOperations)) continue;

            long end = FindFirstChange([.. operations, .. twinOperations]) - 1;
            Check(
                key,
                CounterexampleFinder.Until(operations, end),
                CounterexampleFinder.Until(twinOperations, end),
                consistency);
        }
    }

    private static void Check(string key, Operation[] operations, Operation[] twinOperations, Consistency consistency)
    {
        // A transaction has the same start in both histories.
        var transactions = operations.Where(each => each.IsCertain && each.Kind is not OperationKind.Change)
            .Join(twinOperations, each => each.Start, each => each.Start, (first, second) => (first, second));
        foreach ((Operation first, Operation second) in transactions)
        {
            if (second != first) throw new HistoryException($"{key} and its twin", "read atomically", [first, second]);
        }

        Operation[] merged =
        [
            .. operations.Where(each => each.Kind is not OperationKind.Change),
            .. twinOperations.Where(each => !each.IsWrite),
        ];
        if (!consistency.Allows(merged))
        {
            IReadOnlyList<Operation> counterexample = CounterexampleFinder.Find(merged, consistency);
            throw new HistoryException($"{key} and its twin", $"{consistency}", counterexample);
        }
    }

    // Returns the start of the first change that had not ended when clients began to use the key.
    private static long FindFirstChange(Operation[] operations)
    {
        ILookup<bool, Operation> byIsChange = operations.ToLookup(each => each.Kind is OperationKind.Change);
        long firstUse = byIsChange[false].Select(each => each.Start.Order).DefaultIfEmpty().Min();
        return byIsChange[true]
            .Where(change => change.End.Order > firstUse)
            .Select(change => change.Start.Order)
            .DefaultIfEmpty(long.MaxValue)
            .Min();
    }
}
