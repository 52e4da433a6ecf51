using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Pinyon.FrontEnds;

namespace Pinyon.Analysis;

/// <summary>Derives the findings about one group from the merged snapshots of all nodes.</summary>
/// <param name="group">The observations of the group.</param>
/// <param name="historySeconds">How far back all members remember removals.</param>
/// <param name="now">The wall clock.</param>
internal sealed partial class WorkloadAdvisor(GroupSnapshot group, uint historySeconds, DateTimeOffset now)
{
    public const string StaleValues = "stale_values";

    // Fewer misses than this, in one to two minutes, cost too little to be worth a finding.
    private const int MinMisses = 50;

    // The shares of a pattern's reads from which its misses are a finding.
    private const double MinExpiredShare = 0.1;
    private const double MinEvictedShare = 0.05;
    private const double MinRemovedShare = 0.3;
    private const double MinNewShare = 0.95;
    private const double MinTimestampedShare = 0.1;

    // The share of the group's reads from which the misses of one key are a finding.
    private const double MinAbsentKeyShare = 0.01;

    // A key that misses for a shorter time may just be loading.
    private const int MinAbsentSeconds = 5;

    // All keys are new to a member that has been running for less than this time.
    private const int WarmUpSeconds = 30;

    // A tenth of the round trips that one script may make.
    private const int MinScriptedKeys = 200;

    private readonly long _reads = group.Rows.Sum(row => row.Reads);

    public IEnumerable<AnalysisFinding> Advise()
    {
        MissedKey[] absentKeys = [.. group.MissedKeys.Where(key =>
            key.AbsentSeconds >= MinAbsentSeconds && IsCostly(key.Misses, _reads, MinAbsentKeyShare))];
        PatternRow[] rows = Exclude(absentKeys);
        AnalysisFinding?[] findings =
        [
            .. rows.Select(FindStaleValues),
            .. absentKeys.Select(DescribeAbsentKey),
            .. rows.Select(row => FindMisspelledKeys(row, rows) ?? FindUniqueKeys(row)),
            FindLongScripts(rows),
            FindLowMemory(rows),
            .. rows.Select(FindShortLifetime),
            .. rows.Select(FindFrequentRemovals),
        ];
        return findings.OfType<AnalysisFinding>();
    }

    private static bool IsCostly(long misses, long reads, double minShare) =>
        misses >= MinMisses && misses >= reads * minShare;

    private static string Percent(double part, double whole) => $"{Math.Round(100 * part / Math.Max(whole, 1))}%";

    private static string Name(PatternRow row) =>
        row.Pattern is PatternTable.OtherKeys ? "keys without a pattern" : $"'{row.Pattern}'";

    // Returns the rows without the misses of absent keys, which would otherwise cause a second finding.
    private PatternRow[] Exclude(MissedKey[] absentKeys)
    {
        var table = new PatternTable(new ConfiguredPatterns(group.Configured));
        table.Add(group.Rows, group.VariablePrefixes);
        foreach (MissedKey key in absentKeys)
        {
            PatternRow row = table.GetRow(Encoding.UTF8.GetBytes(key.Key));
            MissCause cause =
                Enum.GetValues<MissCause>().FirstOrDefault(each => SnakeCase<MissCause>.Of(each) == key.Cause);
            long excluded = Math.Min(key.Misses, row[(Tally)cause]);
            row[(Tally)cause] -= excluded;
            row[Tally.Hits] += excluded;
        }

        return table.SortByImportance();
    }

    private AnalysisFinding? FindStaleValues(PatternRow row) => row[Tally.StaleAudits] == 0 ? null : Create(
        StaleValues,
        row.Pattern,
        $"{row[Tally.StaleAudits]} of {row[Tally.Audits]} audited hits of {Name(row)} differed from the origin, for "
            + $"example '{row.StaleKey}'.",
        "An invalidation is probably missing. Remove the key or its tag wherever the data is changed.");

    private AnalysisFinding DescribeAbsentKey(MissedKey key) => Create(
        "hot_absent_key",
        key.Key,
        $"The key '{key.Key}' gets {Percent(key.Misses, _reads)} of its group's reads, but is never stored.",
        "If these misses reach the origin, cache the key's absence as an empty value or with the group's not-found "
            + "time to live. If it should exist, find out why it is not stored. An empty queue needs no change.");

    private AnalysisFinding? FindMisspelledKeys(PatternRow row, PatternRow[] rows)
    {
        if (row.Hits > 0 || row[Tally.NoRecord] < MinMisses) return null;
        PatternRow? written = Array.Find(rows, other =>
            other is { Reads: 0 } && other[Tally.Entries] > 0 && Normalize(other.Pattern) == Normalize(row.Pattern));
        return written is null ? null : Create(
            "mismatched_keys",
            row.Pattern,
            $"No read of {Name(row)} hits, and {Name(written)} is written but never read.",
            "The two patterns differ only in case or punctuation. Build the keys of readers and writers in one place.");

        static string Normalize(string pattern) =>
            string.Concat(pattern.Where(static each => char.IsLetterOrDigit(each) || each is '*')).ToUpperInvariant();
    }

    private AnalysisFinding? FindLongScripts(PatternRow[] rows)
    {
        long keys = rows.Sum(row => row[Tally.ScriptedKeys]);
        if (keys < MinScriptedKeys) return null;

        PatternRow most = rows.MaxBy(row => row[Tally.ScriptedKeys])!;
        return Create(
            "distributed_scripts",
            most.Pattern,
            $"Lua scripts on {Name(most)} and others have together used {keys} keys under locks, with a round trip "
                + "for each command. Such a script fails once it needs too many of them.",
            "If the group fits on one node, stop all nodes and start them with --placement single-owner, or with the "
                + "group option placement=single-owner. Scripts then run at that owner, in one round trip.");
    }

    private AnalysisFinding? FindUniqueKeys(PatternRow row)
    {
        // Such keys are meant to be new: the miss is the answer, and nothing is loaded.
        if (row[Tally.Loads] == 0 && NamesBookkeeping().IsMatch(row.Pattern)) return null;

        long misses = row[Tally.NoRecord];
        bool hasTimestamp = row.NewKey is { } key && HasTimestamp(key);
        if (!IsCostly(misses, row.Reads, hasTimestamp ? MinTimestampedShare : MinNewShare)) return null;

        // Misses after which nothing is stored are lookups in a set, such as a list of revoked tokens.
        bool storesMissedKeys = row[Tally.Loads] > 0 || row[Tally.Entries] >= MinMisses;
        if (!hasTimestamp && (historySeconds < WarmUpSeconds || !storesMissedKeys)) return null;

        return Create(
            "unique_keys",
            row.Pattern,
            $"{Percent(misses, row.Reads)} of the reads of {Name(row)} ask for a key that was not cached before, for "
                + $"example '{row.NewKey}'.",
            hasTimestamp
                ? "The key seems to contain the current time. Remove it from the key, and let the entry expire."
                : "Unless these keys are still warming up, remove any timestamp or request ID from them, check that "
                    + "writers use the same keys, or stop caching them.");
    }

    private AnalysisFinding? FindLowMemory(PatternRow[] rows)
    {
        PatternRow? affected = rows
            .Where(row => IsCostly(row[Tally.Evicted], row.Reads, MinEvictedShare))
            .MaxBy(row => row[Tally.Evicted]);
        if (affected is null) return null;

        PatternRow largest = rows.MaxBy(row => row[Tally.Bytes])!;
        string share = Percent(largest[Tally.Bytes], rows.Sum(row => row[Tally.Bytes]));
        string unread = ReportBuilder.GetNeverReadRatio(largest) is >= 0.5 and var ratio
            ? $", and about {Percent(ratio, 1)} of them were never read"
            : "";
        return Create(
            "low_memory",
            affected.Pattern,
            $"{Percent(affected[Tally.Evicted], affected.Reads)} of the reads of {Name(affected)} miss because the "
                + "entry was evicted.",
            $"Give the group more memory or members, or cache less. The entries of {Name(largest)} use {share} of the "
                + $"group's memory{unread}.");
    }

    private AnalysisFinding? FindShortLifetime(PatternRow row)
    {
        long misses = row[Tally.Expired];
        return !IsCostly(misses, row.Reads, MinExpiredShare) ? null : Create(
            "short_lifetime",
            row.Pattern,
            $"{Percent(misses, row.Misses)} of the misses of {Name(row)} follow an expiration.",
            $"A longer lifetime would turn up to {Percent(misses, row.Reads)} of their reads into hits. Raise the time "
                + "to live or Expiration, and remove a key when its data changes.");
    }

    private AnalysisFinding? FindFrequentRemovals(PatternRow row)
    {
        long misses = row[Tally.Deleted] + row[Tally.Invalidated];
        return !IsCostly(misses, row.Reads, MinRemovedShare) ? null : Create(
            "frequent_removals",
            row.Pattern,
            $"{Percent(misses, row.Reads)} of the reads of {Name(row)} miss because the entry was deleted or "
                + "invalidated.",
            "If that is not intended, use narrower tags, or write the new value instead of removing the key.");
    }

    [GeneratedRegex(@"\d[T _]\d\d?[:.-]\d\d\b", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex TimeAfterDate();

    // Matches the usual names of rate limits, idempotency keys and locks.
    [GeneratedRegex(
        "ratelimit|limiter|throttl|idempoten|dedup"
            + "|(?<![a-z])(rl|rlflx|rate|limits?|quota|idemp?|nonce|seen|lock)(?![a-z])",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 60_000)]
    private static partial Regex NamesBookkeeping();

    // Looks for this year with a time of day, or for the leading digits of the current time in three numeric formats.
    private bool HasTimestamp(string key)
    {
        if (key.Contains($"{now.Year}", StringComparison.Ordinal) && TimeAfterDate().IsMatch(key)) return true;

        string compact = key.Replace("T", "", StringComparison.Ordinal);
        long thousands = now.ToUnixTimeSeconds() / 1000;
        if (ContainsNumber(key, $"{thousands}", 3) || ContainsNumber(key, $"{thousands - 1}", 3)) return true;

        // Ticks and dates can be in any time zone.
        DateTimeOffset[] days = [now.AddDays(-1), now, now.AddDays(1)];
        return days.Any(day => ContainsNumber(key, $"{day.UtcTicks / 1_000_000_000_000}", furtherDigits: 12)
            || ContainsNumber(compact, day.ToString("yyyyMMdd", CultureInfo.InvariantCulture), furtherDigits: 4));

        static bool ContainsNumber(string text, string start, int furtherDigits) =>
            text.Split(start).Skip(1).Any(rest => rest.TakeWhile(char.IsAsciiDigit).Count() >= furtherDigits);
    }

    private AnalysisFinding Create(string code, string subject, string message, string nextStep) =>
        new() { Code = code, Group = group.Name, Subject = subject, Message = message, NextStep = nextStep };
}
