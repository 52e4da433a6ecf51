using System.Data.Common;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Pinyon.EntityFrameworkCore.Drivers;

#pragma warning disable EF1001 // An interceptor would slow down every query, and might not be the last one.

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Extends a context's logger to pass each write to a <see cref="CommitProbe"/> after all of the application's
/// interceptors, which thus see and change the command without the probe's statement. The probe executes the command.
/// </summary>
internal sealed class CommandObserver(
    ILoggerFactory loggers,
    ILoggingOptions loggingOptions,
    DiagnosticSource diagnostics,
    LoggingDefinitions definitions,
    IDbContextLogger contextLogger,
    IDbContextOptions options,
    IInterceptors? interceptors = null)
    : RelationalCommandDiagnosticsLogger(
        loggers, loggingOptions, diagnostics, definitions, contextLogger, options, interceptors)
{
    /// <summary>The probe of the running write, or null.</summary>
    public CommitProbe? Probe { get; set; }

    public static void AddTo(IServiceCollection services)
    {
        services.Replace(ServiceDescriptor.Scoped<IRelationalCommandDiagnosticsLogger, CommandObserver>());
        UpdateLogger.AddTo(services);
    }

    public override bool ShouldLogCommandExecute(DateTimeOffset now) =>
        Probe is not null || base.ShouldLogCommandExecute(now);

    public override InterceptionResult<DbDataReader> CommandReaderExecuting(
        IRelationalConnection connection,
        DbCommand command,
        string logCommandText,
        DbContext? context,
        Guid commandId,
        Guid connectionId,
        DateTimeOffset startTime,
        CommandSource commandSource)
    {
        InterceptionResult<DbDataReader> result = base.CommandReaderExecuting(
            connection, command, logCommandText, context, commandId, connectionId, startTime, commandSource);
        if (!TryExtend(result, command, commandSource)) return result;

        Task<DbDataReader> executed = Probe.ExecuteReaderAsync(command, isAsync: false, CancellationToken.None);
        return InterceptionResult<DbDataReader>.SuppressWithResult(executed.GetResult());
    }

    public override ValueTask<InterceptionResult<DbDataReader>> CommandReaderExecutingAsync(
        IRelationalConnection connection,
        DbCommand command,
        string logCommandText,
        DbContext? context,
        Guid commandId,
        Guid connectionId,
        DateTimeOffset startTime,
        CommandSource commandSource,
        CancellationToken cancellationToken = default)
    {
        ValueTask<InterceptionResult<DbDataReader>> result = base.CommandReaderExecutingAsync(
            connection, command, logCommandText, context, commandId, connectionId, startTime, commandSource,
            cancellationToken);
        return Probe is null ? result : ExecuteAsync(result, command, commandSource, cancellationToken);
    }

    public override InterceptionResult<int> CommandNonQueryExecuting(
        IRelationalConnection connection,
        DbCommand command,
        string logCommandText,
        DbContext? context,
        Guid commandId,
        Guid connectionId,
        DateTimeOffset startTime,
        CommandSource commandSource)
    {
        InterceptionResult<int> result = base.CommandNonQueryExecuting(
            connection, command, logCommandText, context, commandId, connectionId, startTime, commandSource);
        if (!TryExtend(result, command, commandSource)) return result;

        Task<int> executed = Probe.ExecuteNonQueryAsync(command, isAsync: false, CancellationToken.None);
        return InterceptionResult<int>.SuppressWithResult(executed.GetResult());
    }

    public override ValueTask<InterceptionResult<int>> CommandNonQueryExecutingAsync(
        IRelationalConnection connection,
        DbCommand command,
        string logCommandText,
        DbContext? context,
        Guid commandId,
        Guid connectionId,
        DateTimeOffset startTime,
        CommandSource commandSource,
        CancellationToken cancellationToken = default)
    {
        ValueTask<InterceptionResult<int>> result = base.CommandNonQueryExecutingAsync(
            connection, command, logCommandText, context, commandId, connectionId, startTime, commandSource,
            cancellationToken);
        return Probe is null ? result : ExecuteAsync(result, command, commandSource, cancellationToken);
    }

    private async ValueTask<InterceptionResult<DbDataReader>> ExecuteAsync(
        ValueTask<InterceptionResult<DbDataReader>> intercepting,
        DbCommand command,
        CommandSource source,
        CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        InterceptionResult<DbDataReader> result = await intercepting;
        if (!TryExtend(result, command, source)) return result;

        DbDataReader reader = await Probe.ExecuteReaderAsync(command, isAsync: true, token);
        return InterceptionResult<DbDataReader>.SuppressWithResult(reader);
    }

    private async ValueTask<InterceptionResult<int>> ExecuteAsync(
        ValueTask<InterceptionResult<int>> intercepting,
        DbCommand command,
        CommandSource source,
        CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        InterceptionResult<int> result = await intercepting;
        if (!TryExtend(result, command, source)) return result;

        int rowCount = await Probe.ExecuteNonQueryAsync(command, isAsync: true, token);
        return InterceptionResult<int>.SuppressWithResult(rowCount);
    }

    [MemberNotNullWhen(true, nameof(Probe))]
    private bool TryExtend<T>(InterceptionResult<T> result, DbCommand command, CommandSource source)
    {
        bool isWrite =
            source is CommandSource.SaveChanges or CommandSource.ExecuteUpdate or CommandSource.ExecuteDelete;
        if (!isWrite || Probe is null) return false;
        if (!result.HasResult) return Probe.TryAppendTo(command);

        Probe.Doubt();
        return false;
    }
}
