using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Queries;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore;

/// <summary>
/// Adds the tags of a query to the factory that runs it, and reports the changes of commands other than those of
/// <c>SaveChanges</c>, which <see cref="SaveRecorder"/> reports.
/// </summary>
internal sealed class CommandObserver(TransactionTracker transactions) : DbCommandInterceptor
{
    public override InterceptionResult<DbDataReader> ReaderExecuting(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result)
    {
        RecordRead(eventData);
        return result;
    }

    public override int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result)
    {
        RecordRead(eventData); // A raw command can return data in output parameters.
        if (FindChanges(eventData, result) is { } changes) transactions.OnChanged(eventData.Context!, changes);
        return result;
    }

    // A command that fails or is cancelled may have been applied, in part or as a whole.
    public override void CommandCanceled(DbCommand command, CommandEndEventData eventData)
    {
        if (FindChanges(eventData, rowCount: null) is { } changes) transactions.OnChanged(eventData.Context!, changes);
    }

    public override void CommandFailed(DbCommand command, CommandErrorEventData eventData) =>
        CommandCanceled(command, eventData);

    // A raw query can write, as UPDATE ... RETURNING does.
    public override InterceptionResult DataReaderDisposing(
        DbCommand command, DataReaderDisposingEventData eventData, InterceptionResult result)
    {
        if (eventData.RecordsAffected > 0 && FootprintRecorder.Find(command) is { Reads: null } footprint)
        {
            transactions.OnChanged(eventData.Context!, footprint.GetChanges(command));
        }

        return result;
    }

    public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<DbDataReader> result,
        CancellationToken cancellationToken = default) =>
        new(ReaderExecuting(command, eventData, result));

    public override async ValueTask<int> NonQueryExecutedAsync(
        DbCommand command,
        CommandExecutedEventData eventData,
        int result,
        CancellationToken cancellationToken = default)
    {
        RecordRead(eventData);
        await ReportChangesAsync(eventData, result).ConfigureAwait(false);
        return result;
    }

    public override Task CommandCanceledAsync(
        DbCommand command, CommandEndEventData eventData, CancellationToken cancellationToken = default) =>
        ReportChangesAsync(eventData, rowCount: null);

    public override Task CommandFailedAsync(
        DbCommand command, CommandErrorEventData eventData, CancellationToken cancellationToken = default) =>
        ReportChangesAsync(eventData, rowCount: null);

    private static void RecordRead(CommandEventData eventData)
    {
        if (FactoryScope.Dependencies is not { } dependencies || eventData.Context is not { } context) return;
        if (eventData.CommandSource is CommandSource.SaveChanges) return;

        if (TransactionTracker.IsInTransaction(context))
        {
            dependencies.Add(Dependency.Unshareable(
                $"The factory read through a {context.GetType().Name} in an open transaction, so it may have seen "
                + "uncommitted or old data. Read through the cache before or after the transaction."));
        }

        TrackedEntityDetector.OnQuery(context);
        CommandFootprint footprint = FootprintRecorder.Find(eventData.Command) ?? CommandFootprint.Unknown;
        bool identifiesRows = dependencies.TagCount < DatabaseTags.MaxRows;
        dependencies.Add(new Dependency(footprint.GetReadTags(eventData.Command, identifiesRows)));
    }

    private static ChangeSet? FindChanges(CommandEventData eventData, int? rowCount)
    {
        if (eventData is not { ExecuteMethod: DbCommandMethod.ExecuteNonQuery, Context: not null }) return null;

        // Migrate runs some commands at every start. Only a real migration writes a row, to its history table.
        if (eventData.CommandSource is CommandSource.Migrations && rowCount is not > 0) return null;

        CommandFootprint footprint = FootprintRecorder.Find(eventData.Command) ?? CommandFootprint.Unknown;
        bool hasNoEffect = rowCount == 0 && footprint.Target?.Table.Triggers.Any() is false;
        return hasNoEffect ? null : footprint.GetChanges(eventData.Command);
    }

    private Task ReportChangesAsync(CommandEventData eventData, int? rowCount) =>
        FindChanges(eventData, rowCount) is { } changes
            ? transactions.OnChangedAsync(eventData.Context!, changes)
            : Task.CompletedTask;
}
