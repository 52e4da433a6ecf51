using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Decorates the logger of saves, and omits its warning about a further result, because a <see cref="CommitProbe"/>
/// adds one. The application's <c>ConfigureWarnings</c> could otherwise turn that warning into a failed save.
/// </summary>
internal sealed class UpdateLogger(IDiagnosticsLogger inner) : IDiagnosticsLogger<DbLoggerCategory.Update>
{
    public ILoggingOptions Options => inner.Options;

    public LoggingDefinitions Definitions => inner.Definitions;

    public ILogger Logger => inner.Logger;

    public DiagnosticSource DiagnosticSource => inner.DiagnosticSource;

    public IDbContextLogger DbContextLogger => inner.DbContextLogger;

    public IInterceptors? Interceptors => inner.Interceptors;

    public static void AddTo(IServiceCollection services) =>
        services.AddScoped<IDiagnosticsLogger<DbLoggerCategory.Update>>(static provider => new UpdateLogger(
#pragma warning disable EF1001 // EF Core registers this class only as an open generic, which cannot be decorated.
            new DiagnosticsLogger<DbLoggerCategory.Update>(
                provider.GetRequiredService<ILoggerFactory>(),
                provider.GetRequiredService<ILoggingOptions>(),
                provider.GetRequiredService<DiagnosticSource>(),
                provider.GetRequiredService<LoggingDefinitions>(),
                provider.GetRequiredService<IDbContextLogger>(),
                provider.GetService<IInterceptors>())));
#pragma warning restore EF1001

    public bool ShouldLogSensitiveData() => inner.ShouldLogSensitiveData();

    public bool ShouldLog(EventDefinitionBase definition) => !IsOmitted(definition) && inner.ShouldLog(definition);

    public void DispatchEventData(
        EventDefinitionBase definition, EventData eventData, bool diagnosticSourceEnabled, bool simpleLogEnabled)
    {
        if (IsOmitted(definition)) return;
        inner.DispatchEventData(definition, eventData, diagnosticSourceEnabled, simpleLogEnabled);
    }

    private static bool IsOmitted(EventDefinitionBase definition) =>
        definition.EventId == RelationalEventId.UnexpectedTrailingResultSetWhenSaving;
}
