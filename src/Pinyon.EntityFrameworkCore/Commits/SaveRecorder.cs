using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Decorates the last stage of <c>SaveChanges</c>, and reports the rows that it writes.</summary>
/// <remarks>
/// At that stage, all interceptors have run, and entities, owned types and many-to-many links have become table rows.
/// A failed save is reported too, because no kind of error proves that its commit has not succeeded.
/// </remarks>
internal sealed class SaveRecorder(IBatchExecutor inner, TransactionTracker transactions) : IBatchExecutor
{
    // The connection is opened first, because a save that cannot reach the database has changed nothing.
    public int Execute(IEnumerable<ModificationCommandBatch> commandBatches, IRelationalConnection connection)
    {
        List<IReadOnlyModificationCommand> commands = [];
        bool hasFailed = false;
        bool wasClosed;
        using (ForeignCommandDetector.Suppress()) wasClosed = connection.Open();
        using var probe = CommitProbe.TryStart(connection);
        try
        {
            return inner.Execute(Record(commandBatches, commands, probe, connection), connection);
        }
        catch (Exception error)
        {
            hasFailed = true;
            probe?.OnFailure(error);
            throw;
        }
        finally
        {
            ChangeSet changes = ToChanges(commands, connection, probe);
            if (hasFailed) changes.MarkUnconfirmed();
            transactions.CloseAndReportAsync(connection, changes, wasClosed, isAsync: false).ThrowIfFailed();
        }
    }

    public async Task<int> ExecuteAsync(
        IEnumerable<ModificationCommandBatch> commandBatches,
        IRelationalConnection connection,
        CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        List<IReadOnlyModificationCommand> commands = [];
        bool hasFailed = false;
        bool wasClosed;
        using (ForeignCommandDetector.Suppress()) wasClosed = await connection.OpenAsync(cancellationToken);
        using CommitProbe? probe = await CommitProbe.TryStartAsync(connection, isAsync: true);
        try
        {
            IEnumerable<ModificationCommandBatch> recorded = Record(commandBatches, commands, probe, connection);
            return await inner.ExecuteAsync(recorded, connection, cancellationToken);
        }
        catch (Exception error)
        {
            hasFailed = true;
            probe?.OnFailure(error);
            throw;
        }
        finally
        {
            ChangeSet changes = ToChanges(commands, connection, probe);
            if (hasFailed) changes.MarkUnconfirmed();
            await transactions.CloseAndReportAsync(connection, changes, wasClosed, isAsync: true);
        }
    }

    // The batches must be enumerated lazily, because each one uses the keys that earlier ones have generated.
    private static IEnumerable<ModificationCommandBatch> Record(
        IEnumerable<ModificationCommandBatch> batches,
        List<IReadOnlyModificationCommand> commands,
        CommitProbe? probe,
        IRelationalConnection connection)
    {
        foreach (ModificationCommandBatch batch in batches)
        {
            commands.AddRange(batch.ModificationCommands);
            foreach (IReadOnlyModificationCommand command in probe is null ? [] : batch.ModificationCommands)
            {
                probe!.AddTarget(command.TableName, cascades: command.EntityState is EntityState.Deleted);
                probe.AddOwnRows(command.TableName, count: 1);
            }

            // Without a transaction of EF Core, the earlier batches have committed by themselves.
            bool isFirst = commands.Count == batch.ModificationCommands.Count;
            bool isOneTransaction = isFirst || connection.CurrentTransaction is not null;
            if (!batch.AreMoreBatchesExpected && isOneTransaction) probe?.MarkLastCommand();
            yield return batch;
        }
    }

    private static ChangeSet ToChanges(
        List<IReadOnlyModificationCommand> commands, IRelationalConnection connection, CommitProbe? probe)
    {
        var changes = new ChangeSet(connection.DbConnection.Database);
        foreach (IReadOnlyModificationCommand command in commands)
        {
            if (command is not { Table: { } table, StoreStoredProcedure: null })
            {
                changes.AddUnknownTables(ChangeNotices.StoredProcedure);
                continue;
            }

            bool deletes = command.EntityState is EntityState.Deleted;
            string? key = FindKey(command, table);
            if (key is null) changes.AddStatement(table, ChangeNotices.UnknownKey, cascades: deletes);
            else changes.AddStatement(table, [key], deletes);
        }

        probe?.AddResultsTo(changes);
        return changes;
    }

    private static string? FindKey(IReadOnlyModificationCommand command, ITable table) =>
        RowKey.TryFormat(table, column => TagValue.TryFormat(FindKeyValue(command, column)));

    private static object? FindKeyValue(IReadOnlyModificationCommand command, IColumn column)
    {
        IColumnModification? part = command.ColumnModifications.FirstOrDefault(each => each.ColumnName == column.Name);
        if (part is not { Entry: { } entry, Property: { } property } || entry.HasTemporaryValue(property)) return null;
        return TagValue.ToProviderValue(entry.GetCurrentValue(property), part.TypeMapping);
    }
}
