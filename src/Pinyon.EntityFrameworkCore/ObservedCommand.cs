using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Contexts;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Entities;
using Pinyon.EntityFrameworkCore.Queries;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore;

/// <summary>
/// A command that adds its tags to the factory that runs it, and reports its changes. <see cref="SaveRecorder"/>
/// reports those of <c>SaveChanges</c> instead. EF Core runs one execution of a command at a time.
/// </summary>
/// <remarks>
/// A command interceptor would make EF Core build several events per query, even outside factories. That slowed every
/// query of an in-memory SQLite database by 14%.
/// </remarks>
internal sealed class ObservedCommand(RelationalCommandBuilderDependencies dependencies, IRelationalCommand template)
    : RelationalCommand(dependencies, template.CommandText, template.LogCommandText, template.Parameters)
{
    // No field may hold a context, because ToQueryString calls CreateDbCommand on a command that all contexts share.

    /// <summary>The changes that the current execution may make, or null if it is known to only read.</summary>
    private ChangeSet? _changes;

    /// <summary>The factory's use of the context, until the current execution has created its command.</summary>
    private ResourceUse? _use;

    public override DbCommand CreateDbCommand(
        RelationalCommandParameterObject parameterObject, Guid commandId, DbCommandMethod commandMethod)
    {
        _changes = null;
        DbCommand command = base.CreateDbCommand(parameterObject, commandId, commandMethod);

        // A query's CreateDbCommand method passes no logger, and leaves the execution to the application.
        DbContext context = parameterObject.Connection.Context;
        if (parameterObject.Logger is null) BeginRead(parameterObject, use: null)?.Abandon();
        else context.GetService<EntityInspector>().AddDatabase(context.Model, command.Connection!.Database);

        // This also interrupts a synchronous command, and one to which the factory has not passed its token.
        _use?.CancelWith(command.Cancel);
        _use = null;

        // A raw query can write, as UPDATE ... RETURNING does.
        CommandSource source = parameterObject.CommandSource;
        if (commandMethod is DbCommandMethod.ExecuteNonQuery || source is CommandSource.FromSqlQuery)
        {
            bool isRaw = source is CommandSource.ExecuteSqlRaw or CommandSource.FromSqlQuery;
            ITable[]? declared = isRaw ? ChangeDeclarations.Find(context) : null;
            _changes = FootprintRecorder.Find(CommandText).GetChanges(command, declared);
            if (CanProbe(parameterObject)) (parameterObject.Logger as CommandObserver)?.Probe?.MarkLastCommand();
        }

        return command;
    }

    public override RelationalDataReader ExecuteReader(RelationalCommandParameterObject parameterObject)
    {
        ResourceUse? use = BeginUse(parameterObject);
        try
        {
            FactoryRead? read = BeginRead(parameterObject, use);
            using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
            return Observe(base.ExecuteReader(parameterObject), read, use, parameterObject);
        }
        catch (Exception) when (use is not null)
        {
            use.Dispose();
            throw;
        }
    }

    public override Task<RelationalDataReader> ExecuteReaderAsync(
        RelationalCommandParameterObject parameterObject, CancellationToken cancellationToken = default)
    {
        bool mayWrite = parameterObject.CommandSource is CommandSource.FromSqlQuery;
        bool isInFactory = FactoryScope.CurrentRun is not null || FactoryScope.Dependencies is not null;
        return mayWrite || isInFactory
            ? ExecuteObservedReaderAsync(parameterObject, cancellationToken)
            : base.ExecuteReaderAsync(parameterObject, cancellationToken);
    }

    // The connection is opened first, because a command that cannot reach the database has changed nothing.
    public override int ExecuteNonQuery(RelationalCommandParameterObject parameterObject)
    {
        IRelationalConnection connection = parameterObject.Connection;
        using ResourceUse? use = BeginUse(parameterObject);
        using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
        int? rowCount = null;
        bool wasClosed = connection.Open();
        using CommitProbe? probe = CanProbe(parameterObject) ? AddTarget(CommitProbe.TryStart(connection)) : null;
        try
        {
            BeginRead(parameterObject, use)?.Abandon(); // A raw command can return data in output parameters.
            rowCount = base.ExecuteNonQuery(parameterObject);
            return rowCount.Value;
        }
        catch (Exception error)
        {
            probe?.OnFailure(error);
            throw;
        }
        finally
        {
            CloseAndReportAsync(parameterObject, rowCount, probe, wasClosed, isAsync: false).ThrowIfFailed();
        }
    }

    public override async Task<int> ExecuteNonQueryAsync(
        RelationalCommandParameterObject parameterObject, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        using ResourceUse? use = BeginUse(parameterObject);
        using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
        int? rowCount = null;
        bool wasClosed = await parameterObject.Connection.OpenAsync(cancellationToken);
        using CommitProbe? probe = CanProbe(parameterObject)
            ? AddTarget(await CommitProbe.TryStartAsync(parameterObject.Connection, isAsync: true))
            : null;
        try
        {
            BeginRead(parameterObject, use)?.Abandon();
            rowCount = await base.ExecuteNonQueryAsync(parameterObject, cancellationToken);
            return rowCount.Value;
        }
        catch (Exception error)
        {
            probe?.OnFailure(error);
            throw;
        }
        finally
        {
            await CloseAndReportAsync(parameterObject, rowCount, probe, wasClosed, isAsync: true);
        }
    }

    protected override RelationalDataReader CreateRelationalDataReader() => new ObservedReader();

    private async Task<RelationalDataReader> ExecuteObservedReaderAsync(
        RelationalCommandParameterObject parameterObject, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ResourceUse? use = BeginUse(parameterObject);
        try
        {
            FactoryRead? read = BeginRead(parameterObject, use);
            using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
            RelationalDataReader reader = await base.ExecuteReaderAsync(parameterObject, cancellationToken);
            return Observe(reader, read, use, parameterObject);
        }
        catch (Exception) when (use is not null)
        {
            use.Dispose();
            throw;
        }
    }

    private ResourceUse? BeginUse(in RelationalCommandParameterObject execution) =>
        _use = ContextLease.BeginCommand(execution.Connection.Context);

    private FactoryRead? BeginRead(in RelationalCommandParameterObject execution, ResourceUse? use) =>
        FactoryScope.Dependencies is { } factory && execution.CommandSource is not CommandSource.SaveChanges
            ? new FactoryRead(factory, execution.Connection.Context, CommandText, execution.ParameterValues, use)
            : null;

    // Raw SQL gets no further statement, because some statements, such as VACUUM, must be sent alone.
    private bool CanProbe(in RelationalCommandParameterObject execution) =>
        execution.CommandSource is CommandSource.ExecuteUpdate or CommandSource.ExecuteDelete
        && FootprintRecorder.Find(CommandText).Target is not null;

    private CommitProbe? AddTarget(CommitProbe? probe)
    {
        CommandFootprint footprint = FootprintRecorder.Find(CommandText);
        probe?.AddTarget(footprint.Target!.Table.Name, footprint.Cascades);
        return probe;
    }

    private ObservedReader Observe(
        RelationalDataReader reader, FactoryRead? read, ResourceUse? use, in RelationalCommandParameterObject execution)
    {
        var observed = (ObservedReader)reader;
        observed.Changes = _changes;
        observed.Use = use;
        observed.FactoryRead = read?.TryRecord(reader.DbCommand, execution.ReaderColumns) is true ? read : null;
        return observed;
    }

    // The row count is null after a failure or a cancellation, when the command may still have been applied.
    private Task CloseAndReportAsync(
        RelationalCommandParameterObject execution, int? rowCount, CommitProbe? probe, bool wasClosed, bool isAsync)
    {
        // Migrate runs some commands at every start. Only a real migration writes a row, to its history table.
        bool hasNoEffect = execution.CommandSource is CommandSource.Migrations
            ? rowCount is not > 0
            : rowCount == 0 && FootprintRecorder.Find(CommandText).NeedsAffectedRows
                && probe is not { MayHaveTriggered: true };
        probe?.AddOwnRows(FootprintRecorder.Find(CommandText).Target!.Table.Name, rowCount ?? 0);
        if (_changes is not null) probe?.AddResultsTo(_changes);
        if (rowCount is null) _changes?.MarkUnconfirmed();
        else TableAccountant.OnAnswer(execution.Connection);
        DbContext context = execution.Connection.Context;
        return context.GetService<TransactionTracker>()
            .CloseAndReportAsync(execution.Connection, hasNoEffect ? null : _changes, wasClosed, isAsync);
    }

    /// <summary>Makes EF Core create an <see cref="ObservedCommand"/> for every statement.</summary>
    public sealed class BuilderFactory(RelationalCommandBuilderDependencies dependencies)
        : IRelationalCommandBuilderFactory
    {
        public IRelationalCommandBuilder Create() => new Builder(dependencies);
    }

    private sealed class Builder(RelationalCommandBuilderDependencies dependencies)
        : RelationalCommandBuilder(dependencies)
    {
        public override IRelationalCommand Build() => new ObservedCommand(Dependencies, base.Build());
    }
}
