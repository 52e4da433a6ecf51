using System.Net;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Grpc;

/// <summary>Adds the gRPC port to the server. Without <c>--grpc</c>, none of its code is loaded.</summary>
internal static class GrpcSetup
{
    /// <summary>Registers the listener and the services of the gRPC port.</summary>
    public static void AddGrpcPort(this IServiceCollection services, IPEndPoint endpoint, int maxCalls)
    {
        services.AddOptions<KestrelServerOptions>().PostConfigure<TimeProvider>(
            (kestrel, time) => new GrpcEndpoint(maxCalls, time).Listen(kestrel, endpoint));
        services.AddSingleton<GrpcErrorMapper>().AddSingleton<GrpcRequestReader>();
        services.AddSingleton<CacheService>().AddSingleton<HealthService>().AddSingleton<GrpcApplication>();
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<GrpcFrontEnd>(provider, maxCalls));
    }

    /// <summary>
    /// Returns a handler that serves the requests to the gRPC port, and passes all others to <paramref name="http"/>.
    /// </summary>
    public static RequestDelegate CreateHandler(IServiceProvider services, RequestDelegate http)
    {
        var grpc = services.GetRequiredService<GrpcFrontEnd>();
        return context => context.Features.Get<GrpcConnection>() is { } connection
            ? grpc.HandleAsync(context, connection)
            : http(context);
    }
}
