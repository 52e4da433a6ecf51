using System.Net;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Pinyon.Configuration;
using Pinyon.Server.Grpc.Calls;
using Pinyon.Server.Grpc.Peers;

namespace Pinyon.Server.Grpc;

/// <summary>Adds gRPC to the server. Unless a flag selects gRPC, none of its code is loaded.</summary>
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

    /// <summary>Registers the tunnel that carries the node's peer connections in gRPC calls.</summary>
    public static void AddGrpcTunnel(this IServiceCollection services, MemoryPlan plan, TimeProvider time) =>
        services.AddSingleton<IPeerTunnel>(_ => new GrpcTunnel(plan.PeerWindowBytes, time));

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
