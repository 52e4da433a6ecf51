using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Extension methods that resolve a node and the <see cref="TimeProvider"/> from an application's services.
/// </summary>
internal static class NodeServiceProviderExtensions
{
    /// <summary>Returns the clock for timers and timeouts, which a test clock does not replace.</summary>
    public static TimeProvider GetTimeProvider(this IServiceProvider services) =>
        ApplicationClock.GetNodeClock(services.GetApplicationClock());

    /// <summary>Returns the application's own clock, by which entries expire.</summary>
    public static TimeProvider GetApplicationClock(this IServiceProvider services) =>
        services.GetService<TimeProvider>() ?? TimeProvider.System;

    public static PinyonNode GetPinyonNode(this IServiceProvider services, string? key) =>
        services.GetKeyedService<PinyonNode>(key) ?? throw new InvalidOperationException(key is null
            ? "No Pinyon node is registered. Call AddPinyon() on the application builder."
            : $"No Pinyon node is registered with the key '{key}'.");
}
