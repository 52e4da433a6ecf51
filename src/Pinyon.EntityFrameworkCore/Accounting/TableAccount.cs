using System.Runtime.InteropServices;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>Compares the counter of one <see cref="TableSet"/> with its reported rows.</summary>
/// <remarks><see cref="ChangeLedger"/> explains the method, and is the only class that changes an account.</remarks>
internal sealed class TableAccount
{
    /// <summary>The time in milliseconds for which late reports may still explain a reading.</summary>
    public const long MaxReportDelay = 800;

    /// <summary>The reports after the <see cref="_baseline"/> that are not in <see cref="_expected"/> yet.</summary>
    private readonly List<Commit> _commits = [];

    /// <summary>The readings since the latest confirmation, oldest first.</summary>
    private readonly List<Sample> _samples = [];

    private readonly ulong _name;
    private CounterReading _baseline;

    /// <summary>
    /// The counter of the baseline, plus the rows of the reports that every further reading includes.
    /// </summary>
    private long _expected;

    /// <summary>The reported rows that count as part of an unconfirmed baseline, but may be missing from it.</summary>
    private long _doubtfulRows;

    private long _confirmed;

    /// <summary>The highest confirmed counter in which no unpublished commit can have masked a foreign row.</summary>
    private long _proven;

    public TableAccount(ulong id, TableSet set, CounterReading reading, long counter)
    {
        Id = id;
        Set = set;
        _name = TableCatalog.HashName(set.Name);
        _baseline = reading;
        Counter = counter;
        StartAt(new Sample(reading, counter));
    }

    /// <summary>Identifies the set in all instances. It changes whenever two counters cannot be compared.</summary>
    public ulong Id { get; }

    public TableSet Set { get; }

    /// <summary>The counter in the latest reading.</summary>
    public long Counter { get; private set; }

    /// <summary>The counter from which all changes are explained. A value with a lower position may be stale.</summary>
    public long AccountedFrom { get; private set; }

    /// <summary>The <see cref="CounterReading.ConfirmsUntil"/> of the latest reading that has confirmed it.</summary>
    public long ConfirmedUntil { get; private set; }

    public AccountedRange Range => new(AccountedFrom, _proven);

    /// <summary>Whether no reading awaits a judgment.</summary>
    public bool IsSettled => _samples.Count == 0;

    /// <summary>The start of the oldest reading with rows that no report has explained yet, or null.</summary>
    public long? UnexplainedSince { get; private set; }

    /// <summary>Whether a query or a hit of this instance has needed the set.</summary>
    public bool IsUsed { get; set; }

    public required ChangeHistory History { get; init; }

    private bool HasFallen => AccountedFrom == long.MaxValue;

    public void AddRows(ulong transaction, in ReportedRows rows, long receivedAt)
    {
        if (_name != rows.Name) return;

        if (!_baseline.After.Includes(transaction)) _commits.Add(new Commit(transaction, rows.Count, receivedAt));
        else if (receivedAt >= _baseline.StartedAt) _doubtfulRows += rows.Count;
    }

    public void AddReading(CounterReading reading, long counter)
    {
        // Positions from before a fall would look recent, so the set is never confirmed again under this ID.
        if (counter < Counter) AccountedFrom = long.MaxValue;
        Counter = counter;
        if (!HasFallen) _samples.Add(new Sample(reading, counter));
    }

    /// <summary>Extends the accounted range backwards with a range of another instance that touches it.</summary>
    public void Adopt(AccountedRange other)
    {
        if (!HasFallen && other.To >= AccountedFrom) AccountedFrom = Math.Min(AccountedFrom, other.From);
    }

    /// <summary>
    /// Confirms the set if a reading allows that, and takes a new baseline after an unexplained change.
    /// </summary>
    /// <returns>The last confirmed counter if there was such a change, or else null.</returns>
    public long? Judge(long now)
    {
        if (HasFallen) _samples.Clear();

        // 1. The latest reading that matches the reports confirms the set.
        int match = _samples.FindLastIndex(sample => sample.Counter == Expect(sample.Reading.Before));
        if (match >= 0) Confirm(_samples[match]);
        _samples.RemoveRange(0, match + 1);

        // 2. A reading that has raced with a commit proves nothing either way.
        _samples.RemoveAll(sample => now - sample.Reading.StartedAt >= MaxReportDelay && Measure(sample) == 0);
        int unexplained = _samples.FindIndex(sample => Measure(sample) != 0);
        UnexplainedSince = unexplained < 0 ? null : _samples[unexplained].Reading.StartedAt;
        if (!(now - UnexplainedSince >= MaxReportDelay)) return null;

        // 3. Start again. If the baseline itself may be the cause, there is no change to report.
        long excess = Measure(_samples[unexplained]);
        long? lastConfirmed = excess > 0 && excess <= _doubtfulRows ? null : _confirmed;
        StartAt(_samples[^1]);
        return lastConfirmed;
    }

    /// <summary>
    /// Adds up the reports that arrived before a time, and before every reading that is not judged yet.
    /// </summary>
    public void Fold(long before, long now)
    {
        // An instance that has stopped reading never settles its last readings. The next one finds the same excess.
        _samples.RemoveAll(sample => now - sample.Reading.StartedAt > ChangeLedger.ReportRetention);
        if (_samples.Count == 0) UnexplainedSince = null;
        if (_samples.Count > 0) before = Math.Min(before, _samples[0].Reading.StartedAt);
        int count = 0;
        for (; count < _commits.Count && _commits[count].ReceivedAt < before; count++)
        {
            _expected += _commits[count].Rows;
        }

        _commits.RemoveRange(0, count);
    }

    private void StartAt(Sample sample)
    {
        _baseline = sample.Reading;
        _expected = _confirmed = _proven = AccountedFrom = sample.Counter;
        _doubtfulRows = _commits
            .Where(commit => _baseline.After.Includes(commit.Transaction) && commit.ReceivedAt >= _baseline.StartedAt)
            .Sum(commit => commit.Rows);
        _commits.RemoveAll(commit => _baseline.After.Includes(commit.Transaction));
        _samples.Clear();
        UnexplainedSince = null;
        ConfirmedUntil = _baseline.ConfirmsUntil;
    }

    private void Confirm(Sample sample)
    {
        _proven = sample.Counter == ExpectAtLeast(sample.Reading) ? sample.Counter : _confirmed;
        _confirmed = sample.Counter;
        _doubtfulRows = 0;
        ConfirmedUntil = sample.Reading.ConfirmsUntil;
    }

    // Returns the rows by which a counter is certainly too high, or the negative rows by which it is too low, or zero.
    private long Measure(Sample sample)
    {
        long shortfall = ExpectAtLeast(sample.Reading) - sample.Counter;
        return shortfall > 0 ? -shortfall : Math.Max(0, sample.Counter - Expect(sample.Reading.After));
    }

    private long Expect(Snapshot snapshot)
    {
        long counter = _expected;
        foreach (Commit commit in _commits) counter += snapshot.Includes(commit.Transaction) ? commit.Rows : 0;
        return counter;
    }

    // A commit is in the counters before it returns, and so before its report is sent.
    private long ExpectAtLeast(CounterReading reading)
    {
        long counter = _expected;
        foreach (Commit commit in _commits) counter += commit.ReceivedAt < reading.StartedAt ? commit.Rows : 0;
        return counter;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Commit(ulong Transaction, long Rows, long ReceivedAt);

    private readonly record struct Sample(CounterReading Reading, long Counter);
}

/// <summary>
/// Decides whether the unexplained changes of a table or database are too frequent to remove its tags.
/// </summary>
internal sealed class ChangeHistory
{
    private const long RepetitionWindow = 15_000;
    private const long QuietPeriod = 60_000;

    private long? _changedAt;
    private bool _wasRepeated;

    /// <summary>Returns whether there were two changes within 15 seconds, and no quiet minute since.</summary>
    public bool IsFrequent(long now) => _wasRepeated && now - _changedAt < QuietPeriod;

    public void Add(long now)
    {
        _wasRepeated = IsFrequent(now) || now - _changedAt < RepetitionWindow;
        _changedAt = now;
    }
}
