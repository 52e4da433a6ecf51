using System.Collections.Concurrent;

namespace Pinyon.Stress.Tests.Typed;

/// <summary>Checks reads of rows against the guarantee "Read your writes". Each row has one writer.</summary>
/// <remarks>
/// The rules are those of docs/concepts/guarantees.md. A read returns no number below that of the last write that was
/// acknowledged before the read began. There are two exceptions. A set that has failed may still take effect. After a
/// crash or a freeze, "some stale reads" are allowed, which docs/concepts/failures.md limits for a group without
/// replicas: the local copies of the failed instance's keys can lag for one second.
/// </remarks>
internal sealed class RowChecker(RowTable table)
{
    public static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(1);

    private readonly long[] _acknowledged = new long[RowTable.RowCount];
    private readonly ConcurrentDictionary<Row, bool> _setsInDoubt = [];
    private readonly ConcurrentQueue<Failure> _failures = [];
    private readonly ConcurrentQueue<StaleRead> _staleReads = [];

    /// <summary>The number of reads that were stale, whether or not a rule allows that.</summary>
    public int StaleReadCount => _staleReads.Count;

    private static TimeSpan Now => TimeProvider.System.GetElapsedTime(startingTimestamp: 0);

    public long GetAcknowledged(int id) => Volatile.Read(ref _acknowledged[id]);

    public void RecordAcknowledged(Row written) => Volatile.Write(ref _acknowledged[written.Id], written.Number);

    public void RecordSetInDoubt(Row written) => _setsInDoubt[written] = true;

    /// <summary>Runs an action that kills or freezes the owner of some rows.</summary>
    public void RecordFailure(int[] ownedIds, Action fail)
    {
        TimeSpan before = Now;
        fail();
        _failures.Enqueue(new Failure(ownedIds, before, Now + MaxLag));
    }

    /// <summary>Begins a read, and returns the function that checks its result.</summary>
    public Action<Row?[]> BeginRead(string reader, int[] ids)
    {
        long[] acknowledged = Array.ConvertAll(ids, GetAcknowledged);
        TimeSpan startedAt = Now;
        return rows =>
        {
            rows.Length.ShouldBe(ids.Length, reader);
            foreach ((int id, Row? found, long expected) in ids.Zip(rows, acknowledged))
            {
                Row row = found ?? new Row(id, Row.GetLastDeletion(table[id]));
                row.Id.ShouldBe(id, reader);
                row.Number.ShouldBeLessThanOrEqualTo(table[row.Id], reader);
                if (row.Number < expected) _staleReads.Enqueue(new StaleRead(reader, row, expected, startedAt, Now));
            }
        };
    }

    /// <summary>Describes the stale reads that no rule allows. Call this method when all calls have ended.</summary>
    public IEnumerable<string> FindViolations() => _staleReads
        .Where(read => !_setsInDoubt.ContainsKey(read.Row) && !MayLag(read))
        .Select(read => $"{read.Reader} read {read.Row} after write {read.Acknowledged} was acknowledged");

    private bool MayLag(StaleRead read) => _failures.Any(failure =>
        failure.OwnedIds.Contains(read.Row.Id) && read.EndedAt > failure.At && read.StartedAt < failure.LagEndsAt);

    private sealed record Failure(int[] OwnedIds, TimeSpan At, TimeSpan LagEndsAt);

    private sealed record StaleRead(string Reader, Row Row, long Acknowledged, TimeSpan StartedAt, TimeSpan EndedAt);
}
