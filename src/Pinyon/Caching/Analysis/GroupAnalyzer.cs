using System.Runtime.CompilerServices;
using System.Text.Unicode;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Analysis;

/// <summary>Observes the reads, loads and removals of one group on this node.</summary>
/// <remarks>
/// A read is counted by the node that answers it: from its store, its near cache or its L1 cache. Only the events that
/// a <see cref="Sampler"/> selects take the lock, so the cost per second is bounded. The counters cover the current and
/// the previous minute of the hybrid logical clock. All nodes therefore count the same period, and one node's L1 hits
/// can be compared with another node's misses. A group's counters take up to about 300 KB.
/// </remarks>
internal sealed class GroupAnalyzer(
    GroupOptions group, KeyHistory history, ConfiguredPatterns patterns, HybridClock clock)
{
    private readonly OrderedLock _lock = new();

    // Keeps equal keys of different groups apart in the history.
    private readonly ulong _salt = StableHash.OfName(group.Name);
    private readonly Sampler _hits = new(minStride: 64);
    private readonly Sampler _misses = new();
    private readonly Sampler _loads = new();
    private readonly Sampler _requests = new();
    private readonly Sampler _faults = new();
    private readonly Sampler _shortages = new();
    private readonly StripedCounter _shortageCount = new();
    private readonly StripedCounter _faultCount = new();
    private readonly StripedCounter _copyHitCount = new();
    private readonly StripedCounter _missCount = new();
    private readonly StripedCounter _loadCount = new();
    private readonly StripedCounter _requestCount = new();

    // The counters since the start, for each configured pattern and for all other keys.
    private readonly Dictionary<string, PatternRow> _totals = new(StringComparer.Ordinal);
    private long _minuteNumber = GetMinuteNumber(clock);
    private Minute? _current;
    private Minute? _previous;

    /// <summary>Receives the key of each sampled hit, and the number of hits for which it stands.</summary>
    public Action<ReadOnlySpan<byte>, long>? HitSampled { get; set; }

    /// <summary>Whether a HybridCache on this node uses the group.</summary>
    public bool HasFactories { get; set; }

    public ConfiguredPatterns Patterns => patterns;

    public TakeoverHistory Takeovers { get; } = new(history, group);

    private Minute Current => _current ??= new Minute(patterns);

    /// <summary>Returns the time that the counters cover: the seconds since the previous minute began.</summary>
    public static uint GetWindowSeconds(HybridClock clock) => 60 + (uint)HybridClock.Between(0, clock.Now).Seconds;

    /// <summary>Samples a store hit. <paramref name="number"/> is the result of incrementing its counter.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RecordHit(scoped EntryKey key, long number)
    {
        if (_hits.Selects(number)) SampleHit(key.Bytes);
        if (KeyHistory.IsTracked(key.Hash ^ _salt)) history.RecordRead(key.Hash ^ _salt);
    }

    /// <summary>Counts a hit on a copy of an entry: in the near cache, or in a transaction's snapshot.</summary>
    public void RecordCopyHit(ReadOnlySpan<byte> key)
    {
        if (_hits.Selects(_copyHitCount.Increment())) SampleHit(key);
    }

    /// <summary>Samples an L1 hit. <paramref name="number"/> is the result of incrementing its counter.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RecordL1Hit(string key, long number)
    {
        if (_hits.Selects(number)) SampleHit(key);
    }

    /// <summary>Returns whether the L1 hit with this number needs <see cref="SampleL1Hit"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool SelectsHit(long number) => _hits.Selects(number);

    /// <summary>Counts an L1 hit that was selected.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void SampleL1Hit(ReadOnlySpan<byte> key) => CountHit(key);

    /// <summary>Counts a miss.</summary>
    /// <param name="key">The key.</param>
    /// <param name="knownCause">The cause, or null to look it up in the history.</param>
    /// <param name="wasCountedAsHit">Whether the key's owner has returned an entry that the caller cannot use.</param>
    /// <param name="slot">The key's slot, if this node has looked the key up as its owner.</param>
    public void RecordMiss(scoped EntryKey key, MissCause? knownCause, bool wasCountedAsHit = false, int? slot = null)
    {
        if (_misses.Selects(_missCount.Increment())) SampleMiss(key, knownCause, wasCountedAsHit, slot);
    }

    /// <summary>Counts a read that L1 had no space for. Its own sampler keeps rare failures exact.</summary>
    public void RecordShortage(ReadOnlySpan<byte> key, Tally tally)
    {
        if (!_shortages.Selects(_shortageCount.Increment())) return;
        using (_lock.Enter()) AddLocked(Current.Table.GetRow(key), tally, _shortages.TakeWeight());
    }

    /// <summary>Counts a failed read, a failed load or a stale answer.</summary>
    public void Record(ReadOnlySpan<byte> key, Tally tally)
    {
        if (!_faults.Selects(_faultCount.Increment())) return;
        using (_lock.Enter()) AddLocked(Current.Table.GetRow(key), tally, _faults.TakeWeight());
    }

    /// <summary>Remembers why a key was removed. Takes no lock.</summary>
    public void RecordRemoval(ulong keyHash, MissCause cause) => history.RecordRemoval(keyHash ^ _salt, cause);

    public Removal FindRemoval(ulong keyHash) =>
        history.AllKeys.Find(keyHash ^ _salt) ?? history.TrackedKeys.Find(keyHash ^ _salt) ?? default;

    /// <summary>Returns whether a key had a hit since it was last missing, or null if the key is not tracked.</summary>
    public bool? WasRead(ulong keyHash) =>
        KeyHistory.IsTracked(keyHash ^ _salt) ? history.WasRead(keyHash ^ _salt) : null;

    /// <summary>Counts the successful load of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="duration">The duration of the loader's call.</param>
    /// <param name="batchSize">The number of keys that shared the call.</param>
    /// <param name="result">The result, if this node's loader has run.</param>
    public void RecordLoad(ReadOnlySpan<byte> key, TimeSpan duration, int batchSize, LoadResult? result = null)
    {
        if (!_loads.Selects(_loadCount.Increment())) return;

        using (_lock.Enter())
        {
            long weight = _loads.TakeWeight();
            PatternRow row = Current.Table.GetRow(key);
            AddLocked(row, Tally.Loads, weight);
            row[Tally.TimedLoads] += weight;
            row[Tally.LoadMicroseconds] += weight * (long)duration.TotalMicroseconds / batchSize;
            row[Tally.LoadedBytes] += weight * (result?.Bytes.Length ?? 0);
            if (result?.Status is LoadStatus.NotModified) row[Tally.NotModifiedLoads] += weight;
            if (result?.Status is LoadStatus.NotFound) row[Tally.NotFoundLoads] += weight;
            Current.LoadDurations.Add(duration, weight);
        }
    }

    /// <summary>Records the duration of a request that had to wait, from the start of its deadline.</summary>
    public void RecordRequest(in Deadline deadline)
    {
        if (!_requests.Selects(_requestCount.Increment())) return;

        TimeSpan duration = deadline.Elapsed;
        using (_lock.Enter()) Current.RequestDurations.Add(duration, _requests.TakeWeight());
    }

    public void RecordAudit(ReadOnlySpan<byte> key, bool isStale)
    {
        using (_lock.Enter())
        {
            PatternRow row = Current.Table.GetRow(key);
            AddLocked(row, Tally.Audits, 1);
            if (!isStale) return;

            AddLocked(row, Tally.StaleAudits, 1);
            row.StaleKey = KeyFormatter.Format(key);
        }
    }

    /// <summary>Returns the counters since the start, for each configured pattern and for all other keys.</summary>
    public PatternRow[] GetTotals()
    {
        using (_lock.Enter()) return Copy(_totals.Values);
    }

    /// <summary>Returns one snapshot for each of the last two minutes that had requests.</summary>
    /// <param name="isMissing">Returns whether this node's store lacks a key now.</param>
    public GroupSnapshot[] GetSnapshots(Func<ReadOnlySpan<byte>, bool> isMissing)
    {
        using (_lock.Enter())
        {
            AdvanceLocked();
            return [.. new[] { _current, _previous }.OfType<Minute>().Select(minute => new GroupSnapshot
            {
                Name = group.Name,
                Rows = Copy(minute.Table.Rows),
                Configured = patterns.Texts,
                VariablePrefixes = [.. minute.Table.VariablePrefixes],
                MissedKeys = [.. minute.MissedKeys.GetKeys(isMissing)],
                RequestDurations = minute.RequestDurations.Counts,
                LoadDurations = minute.LoadDurations.Counts,
                AreReadsEstimated = minute.IsSampled,
            })];
        }
    }

    /// <summary>Runs the periodic maintenance. Call it every 100 ms.</summary>
    public void Tick()
    {
        using (_lock.Enter())
        {
            ReadOnlySpan<Sampler> samplers = [_hits, _misses, _loads, _requests, _faults, _shortages];
            foreach (Sampler sampler in samplers) sampler.Tick();
            _current?.Table.TrimIfFull();
            AdvanceLocked();
        }
    }

    /// <summary>Returns the number of the current minute, on which all nodes agree.</summary>
    public static long GetMinuteNumber(HybridClock clock) => (long)HybridClock.Between(0, clock.Now).TotalMinutes;

    private static PatternRow[] Copy(IEnumerable<PatternRow> rows) =>
        [.. rows.Select(row => row with { Counts = [.. row.Counts] })];

    // A pattern that is read but rarely loaded keeps its average load time, from which the saved time is computed.
    private static PatternRow CarryOver(PatternRow row)
    {
        var next = PatternRow.Create(row.Pattern);
        next[Tally.TimedLoads] = Math.Min(row[Tally.TimedLoads], 1);
        next[Tally.LoadMicroseconds] = row[Tally.LoadMicroseconds] / Math.Max(row[Tally.TimedLoads], 1);
        return next;
    }

    private void AdvanceLocked()
    {
        long number = GetMinuteNumber(clock);
        if (number == _minuteNumber) return;

        _previous = number == _minuteNumber + 1 ? _current : null;
        _minuteNumber = number;
        _current = null;
        if (_previous?.Table is { Rows.Count: > 0 } table)
        {
            Current.Table.Add(table.Rows.Where(row => row.Reads > 0).Select(CarryOver), variablePrefixes: []);
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void SampleHit(string key)
    {
        Span<byte> bytes = stackalloc byte[ConfiguredPatterns.MaxExaminedBytes];
        _ = Utf8.FromUtf16(key, bytes, out _, out int length);
        CountHit(bytes[..length]);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void SampleHit(ReadOnlySpan<byte> key)
    {
        long weight = CountHit(key);
        HitSampled?.Invoke(key, weight);
    }

    private long CountHit(ReadOnlySpan<byte> key)
    {
        using (_lock.Enter())
        {
            long weight = _hits.TakeWeight();
            AddLocked(Current.Table.GetRow(key), Tally.Hits, weight);
            return weight;
        }
    }

    private void SampleMiss(scoped EntryKey key, MissCause? knownCause, bool wasCountedAsHit, int? slot)
    {
        // 1. Find the key's removal, and renew a recent record, so that a key that keeps missing keeps its cause.
        ulong hash = key.Hash ^ _salt;
        Removal? recent = knownCause is { } known ? new Removal(known, history.Now) : history.AllKeys.Find(hash);
        if (knownCause is null && recent is { } found) history.AllKeys.Add(hash, found);
        bool isTracked = KeyHistory.IsTracked(hash);
        Removal removal = recent ?? (isTracked ? history.TrackedKeys.Find(hash) : null) ?? default;
        Removal? takeover = removal == default && slot is { } owned ? Takeovers.Find(owned) : null;

        using (_lock.Enter())
        {
            long weight = _misses.TakeWeight();
            PatternRow row = Current.Table.GetRow(key.Bytes);
            bool isFrequent = Current.MissedKeys.Add(key, takeover ?? removal, weight, history.Now);

            // 2. Without a recent record, only a tracked key's cause is known. Assume the same cause for the next
            //    keys of its pattern. A frequently missed key is not typical of its pattern, so it stays out of this.
            MissCause cause = removal.Cause;
            if (recent is null && !isFrequent)
            {
                if (isTracked) row.LastTrackedCause = cause;
                cause = row.LastTrackedCause;
                Current.IsSampled |= cause != removal.Cause;
            }

            if (cause is MissCause.NoRecord && takeover is not null) cause = MissCause.OwnerChanged;

            // 3. Count the miss. The totals for metrics have each read once, as they cannot take the owner's hit back.
            Tally? outage = PatternRow.FindOutageTally(cause);
            Tally tally = outage is null ? (Tally)cause : Tally.NoRecord;
            if (wasCountedAsHit) row[tally] += weight;
            AddLocked(row, wasCountedAsHit ? Tally.UnusableHits : tally, weight);
            if (outage is { } part) AddLocked(row, part, weight);
        }
    }

    private void AddLocked(PatternRow row, Tally tally, long weight)
    {
        row[tally] += weight;
        Current.IsSampled |= weight > 1;

        bool isConfigured = patterns.Texts.Count > 0 && patterns.Texts.Contains(row.Pattern);
        string label = isConfigured ? row.Pattern : PatternTable.OtherKeys;
        if (!_totals.TryGetValue(label, out PatternRow? total)) _totals[label] = total = PatternRow.Create(label);
        total[tally] += weight;
    }

    /// <summary>The counters of one minute.</summary>
    private sealed class Minute(ConfiguredPatterns patterns)
    {
        public PatternTable Table { get; } = new(patterns);

        public MissedKeySketch MissedKeys { get; } = new();

        public DurationHistogram RequestDurations { get; } = new();

        public DurationHistogram LoadDurations { get; } = new();

        public bool IsSampled { get; set; }
    }
}
