using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The reasons for which the entries of a table or database live only for <c>MaxStaleness</c>.</summary>
internal static class ShortLifeNotices
{
    private const string Option = "If this application is the only writer, raise MaxStaleness or turn it off.";

    public static DependencyNotice NoCounters { get; } = Create(
        "no_counters",
        "Only PostgreSQL itself, in version 15 or later, shows the changes of other programs, and only if no library "
        + $"wraps Npgsql's connection. {Option}");

    public static DependencyNotice Standby { get; } =
        Create("standby", $"A standby does not count the changes that it replays. Query the primary. {Option}");

    public static DependencyNotice CountersOff { get; } = Create(
        "counters_off",
        "The server has track_counts off, distributes its tables, or does not let all roles use its built-in "
        + $"functions. {Option}");

    public static DependencyNotice ManyDatabases { get; } = Create(
        "many_databases",
        $"An instance accounts for the first {TableAccountant.MaxDatabases} databases that it uses. {Option}");

    public static DependencyNotice UncountedTable { get; } = Create(
        "uncounted_table",
        "The query can read rows that PostgreSQL does not count reliably: of a table that is foreign or temporary, has "
        + "a subscription or uses inheritance, as a hypertable does, or through a function in a view or policy.");

    public static DependencyNotice LongTransaction { get; } = Create(
        "long_transaction",
        "A session has been busy for more than four seconds, and PostgreSQL does not publish the counts of its earlier "
        + "commits until it is idle. Old entries are hits again afterwards. Find the session in pg_stat_activity. To "
        + "keep the hits meanwhile, call AddPostgreSqlListener, or run long reports on a standby. Continuous short "
        + "queries of another role look the same, unless this application's role has pg_read_all_stats.");

    public static DependencyNotice ForeignWrites { get; } = Create(
        "foreign_writes",
        "PostgreSQL keeps counting changed rows that no successful save of this cluster explains. They come from "
        + "another writer, raw SQL, failed saves, rollbacks, or a view that the model maps as a table. To keep more "
        + "hits, call AddPostgreSqlListener, or give another writer AddEntityFrameworkCore and the same ClusterName. "
        + "After an instance was stopped or paused, its missing reports can cause this for a minute.");

    public static DependencyNotice Unreadable(string reason) => Create(
        "unreadable_counters",
        $"Pinyon's own connection cannot read the counters ({reason}). Allow one more connection for each instance.");

    private static DependencyNotice Create(string cause, string message) =>
        new(NoticeEffect.ShortLives, cause, message);
}
