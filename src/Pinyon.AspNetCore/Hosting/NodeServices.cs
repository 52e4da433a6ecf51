using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Finds a node and its clock among an application's services.</summary>
internal static class NodeServices
{
    public static TimeProvider Time(this IServiceProvider services) =>
        services.GetService<TimeProvider>() ?? TimeProvider.System;

    public static PinyonNode Node(this IServiceProvider services, string? key) =>
        services.GetKeyedService<PinyonNode>(key) ?? throw new InvalidOperationException(key is null
            ? "There is no node: call AddPinyon() on the builder of the application."
            : $"There is no node with the key '{key}'.");
}
