using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Reads the integer and GUID columns of the rows that a commit has inserted or updated.</summary>
/// <remarks>
/// The entities cannot supply these values: an entity may be a stub, another writer may have moved its row, and the
/// writer's model may lack a column by which another model queries. If a later commit has already changed a row again,
/// the values in between no longer matter, because a query that saw the row then has its row tag.
/// </remarks>
internal static class NewValueReader
{
    // The values are read after the commit; see docs/internals/decisions.md#automatic-tags. A query in the save's own
    // command could fail the save, and guarding it against its errors costs the server more than the save itself.

    /// <summary>The time after which the changes are invalidated without the values, if the read is stalled.</summary>
    private static readonly TimeSpan MaxInvalidationDelay = TimeSpan.FromSeconds(1);

    /// <summary>Adds the new values to committed changes with one command. Rows that fail remain unread.</summary>
    /// <param name="context">A context whose connection is open, and has no open transaction.</param>
    /// <param name="changes">The changes.</param>
    /// <param name="invalidator">Invalidates the changes early if the read is stalled.</param>
    /// <param name="isAsync">False to return a completed task.</param>
    public static async Task ReadAsync(
        DbContext context, ChangeSet changes, ChangeInvalidator invalidator, bool isAsync)
    {
        if (changes.UnreadRows is not { Length: > 0 } tables) return;

        // SQLite has no server that could stall.
        NewValueQuery[] queries = [.. tables.Select(rows => new NewValueQuery(context, rows, changes))];
        bool canStall = ProviderNames.Of(context) is not ProviderNames.Sqlite;
        using ITimer? timer = canStall ? InvalidateLater(changes.Clone(), invalidator) : null;
        try
        {
            await SideQuery.RunAsync(context, command => Prepare(context, command, queries), isAsync);
        }
        catch (Exception error)
        {
            // The commit has succeeded, and unread rows only invalidate more.
            Array.ForEach(queries, query => query.Fail(error));
            return;
        }

        Array.ForEach(queries, query => query.Complete());
    }

    private static ITimer InvalidateLater(ChangeSet changes, ChangeInvalidator invalidator) =>
        TimeProvider.System.CreateTimer(
            state => _ = invalidator.InvalidateAsync(changes), null, MaxInvalidationDelay, Timeout.InfiniteTimeSpan);

    private static List<ResultHandler> Prepare(DbContext context, DbCommand command, NewValueQuery[] queries)
    {
        List<ResultHandler> handlers = [];
        if (ProviderNames.Of(context) is ProviderNames.PostgreSql)
        {
            // The setting ends with the command's implicit transaction, so it is safe behind a pooler.
            command.CommandText = "SELECT set_config('lock_timeout', '1ms', true);";
            handlers.Add(new ResultHandler());
        }
        else if (ProviderNames.Of(context) is ProviderNames.Sqlite)
        {
            // The driver retries a locked database until this timeout has passed. Zero would mean forever.
            command.CommandTimeout = -1;
        }

        foreach (NewValueQuery query in queries) handlers.AddRange(query.AppendTo(command));
        return handlers;
    }
}
