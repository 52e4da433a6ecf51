using Pinyon.AspNetCore.Hybrid;
using static Pinyon.AspNetCore.Hybrid.NoticeEffect;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>The reasons for which a change invalidates more than its own rows and values.</summary>
internal static class ChangeNotices
{
    public static DependencyNotice UnknownValues { get; } = new(
        InvalidatesLists,
        "unknown_values",
        "The new values of the changed rows were too many, or could not be read, as after a failure or a rollback. "
        + "If the saves succeed, commit through EF Core instead of a TransactionScope or ADO.NET, and allow the role "
        + "to read the table.");

    public static DependencyNotice ManyRows { get; } =
        new(InvalidatesTable, "many_rows", $"More than {DatabaseTags.MaxRows} rows changed at once.");

    public static DependencyNotice UnknownKey { get; } = new(
        InvalidatesTable, "unknown_key", "A change did not name the integer or GUID parts of its rows' primary keys.");

    public static DependencyNotice Cascade { get; } = new(
        InvalidatesTable, "cascade", "A parent row was deleted or got a new key, which can cascade to this table.");

    public static DependencyNotice Declared { get; } =
        new(InvalidatesTable, "declared", "ChangesOnly names this table for a raw command or a trigger.");

    public static DependencyNotice Derived { get; } = new(
        InvalidatesTable,
        "derived",
        "PostgreSQL has counted rows of this table in a save with a trigger or a cascade.");

    public static DependencyNotice Unexplained { get; } = new(
        InvalidatesTable,
        "unexplained",
        "PostgreSQL has counted rows that no save of this cluster explains, such as those of another program, of raw "
        + "SQL, of a failed save or of a rollback. AddPostgreSqlListener would invalidate only the changed rows.");

    public static DependencyNotice CatalogChange { get; } = new(
        InvalidatesDatabase,
        "catalog_change",
        "The schema has changed, or PostgreSQL has restarted or lost its counters.");

    public static DependencyNotice RawCommand { get; } = new(
        InvalidatesDatabase,
        "raw_command",
        "A raw command or a migration can change any table. Declare a command's tables with Database.ChangesOnly.");

    public static DependencyNotice Trigger { get; } = new(
        InvalidatesDatabase,
        "trigger",
        "A trigger of this table can change any table. Declare its tables with HasTrigger(...).ChangesOnly.");

    public static DependencyNotice StoredProcedure { get; } = new(
        InvalidatesDatabase, "stored_procedure", "An entity is saved by a procedure, which can change any table.");

    public static DependencyNotice ListenerGap { get; } = new(
        InvalidatesDatabase, "listener_gap", "The PostgreSQL listener has started, or may have missed changes.");
}
