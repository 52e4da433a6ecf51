namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Judges the values that one cluster returns, using only the client's own writes. Thread-safe.</summary>
/// <remarks>
/// The writes and deletes of a key are numbered and never overlap. A read is stale if it returns a lower number than
/// the latest one that was acknowledged before the read began. Of the documented edge cases, the checker
/// grants one: any read can be stale while a failed owner is unreachable.
/// </remarks>
/// <param name="cluster">The cluster's label.</param>
internal sealed class SoakChecker(string cluster)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<SoakKey, List<Write>> _writes = [];
    private volatile ClusterCondition _condition;

    public ClusterCondition Condition
    {
        get => _condition;
        set => _condition = value;
    }

    /// <summary>Records the start of a write or a delete, unless another one of the same key is in flight.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value to write. A delete ignores the value.</param>
    public bool TryBeginWrite(SoakKey key, out string value)
    {
        lock (_lock)
        {
            List<Write> writes = WritesOf(key);
            value = "";
            if (writes is [.., { IsInFlight: true }]) return false;

            writes.Add(new Write(IsInFlight: true, IsAcknowledged: false));
            value = key.CreateValue(cluster, writes.Count);
            return true;
        }
    }

    /// <summary>Records the end of the key's write. A write that failed may or may not have been applied.</summary>
    public void EndWrite(SoakKey key, bool isAcknowledged)
    {
        lock (_lock) WritesOf(key)[^1] = new Write(IsInFlight: false, isAcknowledged);
    }

    public PendingRead BeginRead(SoakKey key)
    {
        lock (_lock)
        {
            int acknowledged = WritesOf(key).FindLastIndex(write => write.IsAcknowledged) + 1;
            return new PendingRead(key, acknowledged, Condition);
        }
    }

    /// <summary>Judges the result of a read, which is null for a miss.</summary>
    public Verdict EndRead(PendingRead read, string? value)
    {
        if (read.Key.Group == Release.PagesGroup) return JudgeLoadedValue(read.Key, value);
        if (value is null) return Verdict.Miss;

        lock (_lock)
        {
            List<Write> writes = WritesOf(read.Key);
            int number = ParseWriteNumber(value);
            if (number < 1 || number > writes.Count) return Verdict.Foreign;
            if (value != read.Key.CreateValue(cluster, number)) return Verdict.Foreign;
            if (number >= read.AcknowledgedWrite) return Verdict.Correct;

            bool isExcused = read.Condition is ClusterCondition.Failing || Condition is ClusterCondition.Failing;
            return isExcused ? Verdict.ExcusedStale : Verdict.Stale;
        }
    }

    private static int ParseWriteNumber(string value) =>
        value.Split('/') is [_, _, _, _, var text, _] && int.TryParse(text, out int number) ? number : 0;

    /// <summary>Judges a value of the <see cref="Origin"/>, which answers every request with its path.</summary>
    private Verdict JudgeLoadedValue(SoakKey key, string? value)
    {
        if (value is null) return Verdict.Failed;
        return value == $"/{cluster}/{key}" ? Verdict.Correct : Verdict.Foreign;
    }

    private List<Write> WritesOf(SoakKey key)
    {
        if (!_writes.TryGetValue(key, out List<Write>? writes)) _writes[key] = writes = [];
        return writes;
    }

    private sealed record Write(bool IsInFlight, bool IsAcknowledged);
}
