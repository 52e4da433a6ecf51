using System.Data.Common;
using System.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

#pragma warning disable EF1001 // An interceptor would make EF Core build events whenever a connection opens or closes.

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// Extends a context's logger to add the connection that the context creates to <see cref="ExposedConnections"/>, as
/// soon as the application may have it. Asking the context for its connection instead would create it too early.
/// </summary>
internal sealed class ConnectionObserver(
    ILoggerFactory loggers,
    ILoggingOptions loggingOptions,
    DiagnosticSource diagnostics,
    LoggingDefinitions definitions,
    IDbContextLogger contextLogger,
    IDbContextOptions options,
    IInterceptors? interceptors = null)
    : RelationalConnectionDiagnosticsLogger(
        loggers, loggingOptions, diagnostics, definitions, contextLogger, options, interceptors)
{
    private (DbConnection Connection, IRelationalConnection Holder)? _unreported;
    private bool _isExposed;

    public static void AddTo(IServiceCollection services) =>
        services.Replace(ServiceDescriptor.Scoped<IRelationalConnectionDiagnosticsLogger, ConnectionObserver>());

    /// <summary>Records that the application can reach the context's present and future connections.</summary>
    public void Expose()
    {
        _isExposed = true;
        if (_unreported is var (connection, holder)) ExposedConnections.Add(connection, holder.Context);
        _unreported = null;
    }

    public override bool ShouldLogConnectionCreate(DateTimeOffset now) => true;

    public override DbConnection ConnectionCreated(
        IRelationalConnection connection, DateTimeOffset startTime, TimeSpan duration)
    {
        DbConnection created = base.ConnectionCreated(connection, startTime, duration);
        _unreported = (created, connection);
        if (_isExposed) Expose();
        return created;
    }
}
