using System.Data.Common;
using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

#pragma warning disable EF1001 // An interceptor would slow down every query, and might not be the last one.

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Extends a context's logger to pass each write to a <see cref="CommitProbe"/> after all of the application's
/// interceptors, which thus see and change the command without the probe's statement.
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

    public static void AddTo(IServiceCollection services) =>
        services.Replace(ServiceDescriptor.Scoped<IRelationalCommandDiagnosticsLogger, CommandObserver>());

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
        return Extend(result, command, commandSource);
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
        return Probe is null ? result : ExtendAsync(result, command, commandSource);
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
        return Extend(result, command, commandSource);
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
        return Probe is null ? result : ExtendAsync(result, command, commandSource);
    }

    private async ValueTask<InterceptionResult<T>> ExtendAsync<T>(
        ValueTask<InterceptionResult<T>> intercepting, DbCommand command, CommandSource source) =>
        Extend(await intercepting, command, source);

    private InterceptionResult<T> Extend<T>(InterceptionResult<T> result, DbCommand command, CommandSource source)
    {
        bool isWrite =
            source is CommandSource.SaveChanges or CommandSource.ExecuteUpdate or CommandSource.ExecuteDelete;
        if (!isWrite) return result;

        if (result.HasResult) Probe?.Doubt();
        else Probe?.AppendTo(command);
        return result;
    }
}
