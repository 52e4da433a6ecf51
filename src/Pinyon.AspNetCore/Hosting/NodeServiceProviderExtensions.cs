using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Extension methods that resolve a node and the <see cref="TimeProvider"/> from an application's services.
/// </summary>
internal static class NodeServiceProviderExtensions
{
    public static TimeProvider GetTimeProvider(this IServiceProvider services) =>
        services.GetService<TimeProvider>() ?? TimeProvider.System;

    public static PinyonNode GetPinyonNode(this IServiceProvider services, string? key) =>
        services.GetKeyedService<PinyonNode>(key) ?? throw new InvalidOperationException(key is null
            ? "No Pinyon node is registered. Call AddPinyon() on the application builder."
            : $"No Pinyon node is registered with the key '{key}'.");
}
