using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Checks the answers that a key's history cannot judge: those from an old origin, and stale ones.</summary>
/// <remarks>
/// The history counts a soft purge as a delete, which covers all fresh answers. A stale answer may have a purged value,
/// so it is left out of the history, and checked here against the other writes.
/// </remarks>
internal sealed class OriginChecker(World world, HistoryRecorder history)
{
    private readonly Dictionary<long, int> _originsByValue = [];
    private readonly HashSet<Moment> _purges = [];
    private readonly List<(string Key, Operation Get)> _staleAnswers = [];

    /// <summary>The oldest origin that a running member has. Each upgrade gives a member the next origin.</summary>
    public int OldestOrigin => world.Running.Min(node => node.Process.Protocol);

    public void RecordLoad(long value, int origin) => _originsByValue[value] = origin;

    public void RecordPurge(Operation purge) => _purges.Add(purge.Start);

    public void RecordStaleAnswer(string key, Operation get) => _staleAnswers.Add((key, get));

    /// <summary>Throws if a get has returned a value of an origin that no member had when the get began.</summary>
    public void CheckOrigin(Operation get, int oldestOrigin)
    {
        if (get.Value is { } value && _originsByValue.TryGetValue(value, out int origin) && origin < oldestOrigin)
        {
            throw new RuleException("A value of an old origin was served.", TimeDiagram.Draw([get]));
        }
    }

    /// <summary>
    /// Throws if a stale answer had been replaced or removed before its get began, or purged without a failed reload.
    /// </summary>
    /// <remarks>Call it only for a world without failures, which would excuse old values.</remarks>
    public void CheckStaleAnswers() => history.Visit((key, operations) =>
    {
        foreach ((_, Operation get) in _staleAnswers.Where(answer => answer.Key == key))
        {
            Operation source = operations.Single(each =>
                each.Kind is OperationKind.Set or OperationKind.Load && each.Value == get.Value);
            long writtenBy = source.Kind is OperationKind.Load ? source.Start.Order : source.Latest;
            Operation? later = operations.FirstOrDefault(each =>
                each is { Kind: OperationKind.Set or OperationKind.Delete, Outcome: OperationOutcome.Acknowledged }
                && each.Start.Order > writtenBy && each.End.Order < get.Start.Order && !IsExcusedPurge(each));
            if (later is null) continue;
            throw new HistoryException(key, "free of removed stale values", [source, later, get]);

            bool IsExcusedPurge(Operation write) => _purges.Contains(write.Start) && operations.Any(load =>
                load is { Kind: OperationKind.Load, Outcome: OperationOutcome.Failed }
                && load.Start.Order > write.Start.Order && load.End.Order < get.End.Order);
        }
    });
}
