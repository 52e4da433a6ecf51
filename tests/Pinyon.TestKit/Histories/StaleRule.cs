namespace Pinyon.TestKit.Histories;

/// <summary>
/// Checks the read-your-writes guarantee literally: a get never returns a value older than the last acknowledged write.
/// </summary>
internal sealed class StaleRule
{
    // A get is stale if every write that could have produced its result was superseded before the get started:
    //
    //   set 1    |----|                        set 1 ended before set 2 started,
    //   set 2            |----|                and set 2 ended before the get started:
    //   get → 1                   |----|       1 is stale.
    //
    // The candidates for a value are the writes of that value that started before the get ended. The candidates for a
    // miss are the deletes and the start of the history. A write is older than another if it ended before the other
    // started, or if its version is lower. A version is known from the write's result or from a get that returned its
    // value. A load counts as ended at the moment it started, and is never acknowledged.
    //
    // The rule is sound: every report is a real violation, provided that each write takes effect at most once. The rule
    // is not complete. It cannot order two overlapping acknowledged writes whose versions are unknown, and it lets gets
    // return the value of an unacknowledged write and then the old value. RegisterSearch detects both cases.

    private readonly Operation[] _gets;
    private readonly Operation[] _writes;
    private readonly Dictionary<long, ulong> _versions;

    public StaleRule(IReadOnlyList<Operation> operations, bool mayLose)
    {
        _gets = [.. operations.Where(get =>
            get is { IsWrite: false, IsCertain: true } && (get.Value is not null || !mayLose))];
        _writes = [.. operations.Where(write => write.IsWrite && write.Outcome is not OperationOutcome.Failed)];
        _versions = operations
            .Where(operation => operation.Value is not null && operation.Version != 0)
            .GroupBy(operation => operation.Value!.Value)
            .ToDictionary(seen => seen.Key, seen => seen.Min(operation => operation.Version));
    }

    public bool Holds() => !_gets.Any(IsStale);

    private bool IsStale(Operation get)
    {
        Operation[] acknowledged = [.. _writes.Where(write => write.IsCertain && write.Precedes(get))];
        bool isFirst = get.Value is null && acknowledged.Length == 0;
        return !isFirst && !_writes.Any(write =>
            write.Value == get.Value
            && write.Start.Order < get.End.Order
            && !Array.Exists(acknowledged, newer => IsOlder(write, newer)));
    }

    private bool IsOlder(Operation write, Operation newer)
    {
        ulong version = VersionOf(write);
        return write != newer && (write.Precedes(newer) || (version != 0 && version < VersionOf(newer)));
    }

    /// <summary>Returns the version of a write if any result contained it, and otherwise 0.</summary>
    private ulong VersionOf(Operation write) =>
        write.Value is { } value ? _versions.GetValueOrDefault(value) : write.Version;
}
