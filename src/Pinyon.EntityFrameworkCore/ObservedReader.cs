using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Queries;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore;

/// <summary>
/// A reader that shows its rows to the factory that runs the query, and reports the changes of a raw query that writes.
/// It passes the last result of a save to its probe. EF Core reuses a reader for later executions of its command.
/// </summary>
internal sealed class ObservedReader : RelationalDataReader
{
    /// <summary>The probe whose result follows those of the current execution, or null.</summary>
    private CommitProbe? _probe;

    /// <summary>The factory's record of the current execution, or null outside factories.</summary>
    public FactoryRead? FactoryRead { get; set; }

    /// <summary>The changes that the current execution may make, or null if it is known to only read.</summary>
    public ChangeSet? Changes { get; set; }

    /// <summary>The factory's use of the context, which ends with this reader, or null outside factories.</summary>
    public ResourceUse? Use { get; set; }

    private bool NeedsFinish => FactoryRead is not null || Changes is not null || _probe is not null;

    public override void Initialize(
        IRelationalConnection relationalConnection,
        DbCommand command,
        DbDataReader reader,
        Guid commandId,
        IRelationalCommandDiagnosticsLogger? logger)
    {
        base.Initialize(relationalConnection, command, reader, commandId, logger);
        _probe = logger is CommandObserver { Probe: { } probe } && probe.Awaits(command) ? probe : null;
        TableAccountant.OnAnswer(relationalConnection);
    }

    public override bool Read()
    {
        if (FactoryRead is not { } read) return base.Read();

        bool mayHaveMissedRows = read.MayHaveMissedRows(DbDataReader);
        bool hasRow = base.Read();
        if (hasRow) read.OnRow(DbDataReader);
        else if (!mayHaveMissedRows) read.OnEnd();
        return hasRow;
    }

    public override Task<bool> ReadAsync(CancellationToken cancellationToken = default)
    {
        Task<bool> reading = base.ReadAsync(cancellationToken);
        return FactoryRead is { } read ? RecordAsync(read, reading) : reading;
    }

    public override void Dispose()
    {
        using ResourceUse? use = TakeUse();
        try
        {
            if (NeedsFinish) FinishAsync(isAsync: false).ThrowIfFailed();
        }
        finally
        {
            base.Dispose();
        }
    }

    public override ValueTask DisposeAsync() =>
        !NeedsFinish && Use is null ? base.DisposeAsync() : FinishAndDisposeAsync();

    private ResourceUse? TakeUse()
    {
        ResourceUse? use = Use;
        Use = null;
        return use;
    }

    private async Task<bool> RecordAsync(FactoryRead read, Task<bool> reading)
    {
        CallerContext.LeaveInAsyncMethod();
        bool hasRow = await reading;
        if (hasRow) read.OnRow(DbDataReader);
        else read.OnEnd();
        return hasRow;
    }

    private async ValueTask FinishAndDisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        using ResourceUse? use = TakeUse();
        try
        {
            if (NeedsFinish) await FinishAsync(isAsync: true);
        }
        finally
        {
            await base.DisposeAsync();
        }
    }

    // The connection is free, and the number of affected rows is final, only after the provider's reader is closed.
    // Close first calls the application's interceptors, which may throw or keep that reader open.
    private async Task FinishAsync(bool isAsync)
    {
        FactoryRead? read = FactoryRead;
        ChangeSet? changes = Changes;
        CommitProbe? probe = _probe;
        FactoryRead = null;
        Changes = null;
        _probe = null;
        try
        {
            if (probe is not null) await probe.FinishAsync(DbDataReader, isAsync);
            if (isAsync) await CloseAsync();
            else Close();
        }
        finally
        {
            if (isAsync) await DbDataReader.CloseAsync();
            else DbDataReader.Close();
            if (changes is not null && DbDataReader.RecordsAffected > 0) await ReportAsync(changes, isAsync);
        }

        if (read is null) return;

        // Npgsql ends a command's trace only here, and reuses the reader for the next command.
        if (isAsync) await DbDataReader.DisposeAsync();
        else DbDataReader.Dispose();
        await read.CompleteAsync(isAsync);
    }

    private Task ReportAsync(ChangeSet changes, bool isAsync)
    {
        DbContext context = RelationalConnection.Context;
        return context.GetService<TransactionTracker>().ReportAsync(context, changes, isAsync);
    }
}
