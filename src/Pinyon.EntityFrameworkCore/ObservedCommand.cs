using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Queries;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore;

/// <summary>
/// A command that adds its tags to the factory that runs it, and reports its changes. <see cref="SaveRecorder"/>
/// reports those of <c>SaveChanges</c> instead. EF Core runs one execution of a command at a time.
/// </summary>
/// <remarks>A command interceptor would make EF Core build several events per query, even outside factories.</remarks>
internal sealed class ObservedCommand(RelationalCommandBuilderDependencies dependencies, IRelationalCommand template)
    : RelationalCommand(dependencies, template.CommandText, template.LogCommandText, template.Parameters)
{
    // No field may hold a context, because ToQueryString calls CreateDbCommand on a command that all contexts share.
    private CommandSource _source;

    /// <summary>The changes that the current execution may make, or null if it is known to only read.</summary>
    private ChangeSet? _changes;

    public override DbCommand CreateDbCommand(
        RelationalCommandParameterObject parameterObject, Guid commandId, DbCommandMethod commandMethod)
    {
        _source = parameterObject.CommandSource;
        _changes = null;
        DbCommand command = base.CreateDbCommand(parameterObject, commandId, commandMethod);

        // A raw command can return data in output parameters, and a raw query can write, as UPDATE ... RETURNING does.
        RecordRead(command, parameterObject.Connection.Context);
        bool mayWrite = commandMethod is DbCommandMethod.ExecuteNonQuery || _source is CommandSource.FromSqlQuery;
        if (mayWrite) _changes = FootprintRecorder.Find(CommandText).GetChanges(command);
        return command;
    }

    // The connection is opened first, because a command that cannot reach the database has changed nothing.
    public override int ExecuteNonQuery(RelationalCommandParameterObject parameterObject)
    {
        IRelationalConnection connection = parameterObject.Connection;
        int? rowCount = null;
        connection.Open();
        try
        {
            rowCount = base.ExecuteNonQuery(parameterObject);
            return rowCount.Value;
        }
        finally
        {
            GetTracker(connection.Context).CloseAndReport(connection, FindChanges(rowCount));
        }
    }

    public override async Task<int> ExecuteNonQueryAsync(
        RelationalCommandParameterObject parameterObject, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        IRelationalConnection connection = parameterObject.Connection;
        int? rowCount = null;
        await connection.OpenAsync(cancellationToken);
        try
        {
            rowCount = await base.ExecuteNonQueryAsync(parameterObject, cancellationToken);
            return rowCount.Value;
        }
        finally
        {
            await GetTracker(connection.Context).CloseAndReportAsync(connection, FindChanges(rowCount));
        }
    }

    protected override RelationalDataReader CreateRelationalDataReader() => new ObservedReader(this);

    private static TransactionTracker GetTracker(DbContext context) => context.GetService<TransactionTracker>();

    private void RecordRead(DbCommand command, DbContext context)
    {
        if (FactoryScope.Dependencies is not { } factory || _source is CommandSource.SaveChanges) return;

        if (TransactionTracker.IsInTransaction(context))
        {
            factory.Add(Dependency.Unshareable(
                $"The factory read through a {context.GetType().Name} in an open transaction, so it may have seen "
                + "uncommitted or old data. Read through the cache before or after the transaction."));
        }

        TrackedEntityDetector.OnQuery(context);
        bool identifiesRows = factory.TagCount < DatabaseTags.MaxRows;
        factory.Add(new Dependency(FootprintRecorder.Find(command.CommandText).GetReadTags(command, identifiesRows)));
    }

    // The row count is null after a failure or a cancellation, when the command may still have been applied.
    private ChangeSet? FindChanges(int? rowCount)
    {
        // Migrate runs some commands at every start. Only a real migration writes a row, to its history table.
        if (_source is CommandSource.Migrations && rowCount is not > 0) return null;

        bool hasNoEffect = rowCount == 0 && _changes is { HasUnknownTables: false };
        return hasNoEffect ? null : _changes;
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

    private sealed class ObservedReader(ObservedCommand owner) : RelationalDataReader
    {
        private DbContext _context = null!;
        private ChangeSet? _changes;

        public override void Initialize(
            IRelationalConnection relationalConnection,
            DbCommand command,
            DbDataReader reader,
            Guid commandId,
            IRelationalCommandDiagnosticsLogger? logger)
        {
            base.Initialize(relationalConnection, command, reader, commandId, logger);
            _context = relationalConnection.Context;
            _changes = owner._changes;
            owner.RecordRead(command, _context); // An interceptor may have changed the command or its connection.
        }

        public override void Dispose()
        {
            try
            {
                if (_changes is { } changes) CloseAndReport(changes);
            }
            finally
            {
                base.Dispose();
            }
        }

        public override async ValueTask DisposeAsync()
        {
            CallerContext.LeaveInAsyncMethod();
            try
            {
                if (_changes is { } changes) await CloseAndReportAsync(changes);
            }
            finally
            {
                await base.DisposeAsync();
            }
        }

        // The number of affected rows is final only after the provider's reader is closed. Close first calls the
        // application's interceptors, which may throw or keep that reader open.
        private void CloseAndReport(ChangeSet changes)
        {
            _changes = null;
            try
            {
                Close();
            }
            finally
            {
                DbDataReader.Close();
                if (DbDataReader.RecordsAffected > 0) GetTracker(_context).OnChanged(_context, changes);
            }
        }

        private async ValueTask CloseAndReportAsync(ChangeSet changes)
        {
            _changes = null;
            try
            {
                await CloseAsync();
            }
            finally
            {
                await DbDataReader.CloseAsync();
                if (DbDataReader.RecordsAffected > 0) await GetTracker(_context).OnChangedAsync(_context, changes);
            }
        }
    }
}
