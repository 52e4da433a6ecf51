using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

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

    /// <summary>
    /// Returns the name with which the application marks its entries, so that they are misses for other applications
    /// in the same group. Returns null if the application has no name, or has chosen what to share by setting a
    /// <see cref="PinyonOptions.GroupPrefix"/>.
    /// </summary>
    public static string? GetEntryAuthor(this IServiceProvider services)
    {
        if (services.GetService<IHostEnvironment>()?.ApplicationName is not { Length: > 0 } name) return null;
        var options = services.GetRequiredService<IOptionsMonitor<PinyonOptions>>();
        IEnumerable<NodeServiceKey> nodes = services.GetServices<NodeServiceKey>();
        return nodes.All(node => options.Get(node.Value).GroupPrefix is null) ? name : null;
    }

    public static PinyonNode GetPinyonNode(this IServiceProvider services, string? key) =>
        services.GetKeyedService<PinyonNode>(key) ?? throw new InvalidOperationException(key is null
            ? "No Pinyon node is registered. Call AddPinyon() on the application builder."
            : $"No Pinyon node is registered with the key '{key}'.");
}
