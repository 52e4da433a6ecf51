using System.Text.Json.Serialization;

namespace Pinyon.Analysis;

/// <summary>The counters of the keys that have one pattern. Rows of different times and nodes are added up.</summary>
/// <param name="Pattern">A glob, such as <c>product:*</c>.</param>
/// <param name="Counts">The counters, in the order of <see cref="Tally"/>.</param>
internal sealed record PatternRow(string Pattern, long[] Counts)
{
    private static readonly int TallyCount = Enum.GetValues<Tally>().Length;

    /// <summary>The tallies of misses. Each has the number of its <see cref="MissCause"/>.</summary>
    public static ReadOnlySpan<Tally> MissTallies =>
        [Tally.NoRecord, Tally.Expired, Tally.Evicted, Tally.Deleted, Tally.Invalidated];

    /// <summary>One key whose value an audit found to be stale.</summary>
    public string? StaleKey { get; set; }

    [JsonIgnore]
    public long Hits => Math.Max(this[Tally.Hits] - this[Tally.UnusableHits], 0);

    [JsonIgnore]
    public long Misses => Counts.Take(MissTallies.Length).Sum();

    [JsonIgnore]
    public long Reads => Hits + Misses + this[Tally.FailedReads];

    /// <summary>The misses of <see cref="MissCause.NoRecord"/>.</summary>
    [JsonIgnore]
    public long UnexplainedMisses => Math.Max(this[Tally.NoRecord] - this[Tally.Dropped] - this[Tally.OwnerChanged], 0);

    /// <summary>The cause of the last miss of a tracked key whose removal, if any, was not recent.</summary>
    internal MissCause LastTrackedCause { get; set; }

    public ref long this[Tally tally] => ref Counts[(int)tally];

    public static PatternRow Create(string pattern) => new(pattern, new long[TallyCount]);

    /// <summary>Returns the part of <see cref="Tally.NoRecord"/> that counts a cause, or null if none does.</summary>
    public static Tally? FindOutageTally(MissCause cause) => cause switch
    {
        MissCause.Dropped => Tally.Dropped,
        MissCause.OwnerChanged => Tally.OwnerChanged,
        _ => null,
    };

    public void Add(PatternRow other)
    {
        for (int i = 0; i < Math.Min(Counts.Length, other.Counts.Length); i++) Counts[i] += other.Counts[i];
        StaleKey ??= other.StaleKey;
    }
}

/// <summary>The counters of a <see cref="PatternRow"/>. Members exchange them by number, so only append.</summary>
internal enum Tally
{
    /// <summary>Includes <see cref="Dropped"/> and <see cref="OwnerChanged"/>.</summary>
    NoRecord = MissCause.NoRecord,
    Expired = MissCause.Expired,
    Evicted = MissCause.Evicted,
    Deleted = MissCause.Deleted,
    Invalidated = MissCause.Invalidated,
    Hits,

    /// <summary>Hits at an owner that were misses for the caller, such as entries kept for fail-safe.</summary>
    UnusableHits,
    Loads,

    /// <summary>The loads in <see cref="LoadMicroseconds"/>. One of them is the average of earlier minutes.</summary>
    TimedLoads,
    LoadMicroseconds,
    Audits,
    StaleAudits,

    /// <summary>Entries that a read would find, without replicas.</summary>
    Entries,

    /// <summary>The memory of all stored entries, including replicas.</summary>
    Bytes,

    /// <summary>The examined entries for which <see cref="KeyHistory"/> knows whether they were read.</summary>
    TrackedEntries,
    UnreadTrackedEntries,
    Dropped,
    OwnerChanged,

    /// <summary>Reads that failed without reaching an owner. The caller's node counts them.</summary>
    FailedReads,

    /// <summary>Reads that failed after the owner may have counted their miss. The caller's node counts them.</summary>
    FailedMisses,

    /// <summary>Loads that failed or timed out. Only protocol 4 includes them in <see cref="Loads"/>.</summary>
    FailedLoads,

    /// <summary>The part of <see cref="Loads"/> in which the origin confirmed the cached value.</summary>
    NotModifiedLoads,

    /// <summary>The part of <see cref="Loads"/> in which the origin had no value.</summary>
    NotFoundLoads,
    LoadedBytes,

    /// <summary>Misses that were answered with an expired value.</summary>
    StaleAnswers,

    /// <summary>Repeated reads of a typed group that L1 could not serve, because its budget was full.</summary>
    L1Shortages,

    /// <summary>Reads whose L1 copy the owner refused or shortened, for lack of space to track it.</summary>
    UntrackedL1Reads,
}
