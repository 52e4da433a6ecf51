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
    private CommandSource _source;
    private DbContext _context = null!;

    /// <summary>The changes that the current execution may make, or null if it is known to only read.</summary>
    private ChangeSet? _changes;

    private TransactionTracker Transactions => _context.GetService<TransactionTracker>();

    public override DbCommand CreateDbCommand(
        RelationalCommandParameterObject parameterObject, Guid commandId, DbCommandMethod commandMethod)
    {
        _source = parameterObject.CommandSource;
        _context = parameterObject.Connection.Context;
        _changes = null;
        DbCommand command = base.CreateDbCommand(parameterObject, commandId, commandMethod);

        // A raw command can return data in output parameters, and a raw query can write, as UPDATE ... RETURNING does.
        RecordRead(command);
        bool mayWrite = commandMethod is DbCommandMethod.ExecuteNonQuery || _source is CommandSource.FromSqlQuery;
        if (mayWrite) _changes = FootprintRecorder.Find(CommandText).GetChanges(command);
        return command;
    }

    // The connection is opened first, because a command that cannot reach the database has changed nothing.
    public override int ExecuteNonQuery(RelationalCommandParameterObject parameterObject)
    {
        int? rowCount = null;
        parameterObject.Connection.Open();
        try
        {
            rowCount = base.ExecuteNonQuery(parameterObject);
            return rowCount.Value;
        }
        finally
        {
            parameterObject.Connection.Close();
            if (FindChanges(rowCount) is { } changes) Transactions.OnChanged(_context, changes);
        }
    }

    public override async Task<int> ExecuteNonQueryAsync(
        RelationalCommandParameterObject parameterObject, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        int? rowCount = null;
        await parameterObject.Connection.OpenAsync(cancellationToken);
        try
        {
            rowCount = await base.ExecuteNonQueryAsync(parameterObject, cancellationToken);
            return rowCount.Value;
        }
        finally
        {
            await parameterObject.Connection.CloseAsync();
            if (FindChanges(rowCount) is { } changes) await Transactions.OnChangedAsync(_context, changes);
        }
    }

    protected override RelationalDataReader CreateRelationalDataReader() => new ObservedReader(this);

    private void RecordRead(DbCommand command)
    {
        if (FactoryScope.Dependencies is not { } factory || _source is CommandSource.SaveChanges) return;

        if (TransactionTracker.IsInTransaction(_context))
        {
            factory.Add(Dependency.Unshareable(
                $"The factory read through a {_context.GetType().Name} in an open transaction, so it may have seen "
                + "uncommitted or old data. Read through the cache before or after the transaction."));
        }

        TrackedEntityDetector.OnQuery(_context);
        bool identifiesRows = factory.TagCount < DatabaseTags.MaxRows;
        factory.Add(new Dependency(FootprintRecorder.Find(command.CommandText).GetReadTags(command, identifiesRows)));
    }

    // The row count is null after a failure or a cancellation, when the command may still have been applied.
    private ChangeSet? FindChanges(int? rowCount)
    {
        // Migrate runs some commands at every start. Only a real migration writes a row, to its history table.
        if (_source is CommandSource.Migrations && rowCount is not > 0) return null;
        return rowCount == 0 && _changes is { HasUnknownTables: false } ? null : _changes;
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
        private ChangeSet? _changes;

        public override void Initialize(
            IRelationalConnection relationalConnection,
            DbCommand command,
            DbDataReader reader,
            Guid commandId,
            IRelationalCommandDiagnosticsLogger? logger)
        {
            base.Initialize(relationalConnection, command, reader, commandId, logger);
            _changes = owner._changes;
            owner.RecordRead(command); // An interceptor may have changed the command or its connection.
        }

        // The number of affected rows is final only after the reader is closed.
        public override void Dispose()
        {
            try
            {
                if (Interlocked.Exchange(ref _changes, null) is not { } changes) return;
                DbDataReader.Close();
                if (DbDataReader.RecordsAffected > 0) owner.Transactions.OnChanged(owner._context, changes);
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
                if (Interlocked.Exchange(ref _changes, null) is not { } changes) return;
                await DbDataReader.CloseAsync();
                if (DbDataReader.RecordsAffected > 0) await owner.Transactions.OnChangedAsync(owner._context, changes);
            }
            finally
            {
                await base.DisposeAsync();
            }
        }
    }
}
