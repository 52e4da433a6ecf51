using System.Diagnostics;
using Grpc.AspNetCore.Server;
using Grpc.Reflection;
using Pinyon.Server.Grpc.Calls;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace Pinyon.Server.Grpc;

/// <summary>Hosts the services of the gRPC port in the gRPC library: the cache, health checks and reflection.</summary>
/// <remarks>
/// The library has a service container of its own, without a logger. Routing therefore does not apply to HTTP requests,
/// and the library logs no stack traces for the mistakes of clients. <see cref="GrpcErrorMapper"/> logs real failures.
/// </remarks>
internal sealed class GrpcApplication : IDisposable
{
    private readonly ServiceProvider _services;
    private readonly RequestDelegate _pipeline;

    public GrpcApplication(CacheService cache, HealthService health, GrpcErrorMapper errors)
    {
        var services = new ServiceCollection();
        services.AddLogging().AddSingleton(_ => new DiagnosticListener("Pinyon.Server.Grpc"));
        services.AddSingleton(cache).AddSingleton(health).AddSingleton(new CallInterceptor(errors));
        services
            .AddGrpc(options =>
            {
                options.MaxReceiveMessageSize = GrpcMethod.MaxAnonymousMessageBytes;
                options.Interceptors.Add<CallInterceptor>();
            })
            .AddServiceOptions<CacheService>(options => options.MaxReceiveMessageSize = GrpcMethod.MaxMessageBytes);

        // Disable compression, because a small compressed message can expand beyond its memory reservation.
        services.PostConfigure<GrpcServiceOptions>(options => options.CompressionProviders.Clear());

        // List the services for reflection explicitly. AddGrpcReflection would find them in a way that trimming breaks.
        ServiceDescriptor[] descriptors = [.. GrpcMethods.All.Select(method => method.Descriptor.Service).Distinct()];
        services.AddSingleton(_ => new ReflectionServiceImpl(descriptors));
        services.AddSingleton(_ => new ReflectionV1ServiceImpl(descriptors));
        _services = services.BuildServiceProvider();
        _pipeline = new ApplicationBuilder(_services)
            .UseRouting()
            .UseEndpoints(endpoints =>
            {
                endpoints.MapGrpcService<CacheService>();
                endpoints.MapGrpcService<HealthService>();
                endpoints.MapGrpcService<ReflectionServiceImpl>();
                endpoints.MapGrpcService<ReflectionV1ServiceImpl>();
            })
            .Build();
    }

    /// <summary>Parses a request, calls its method, and writes the response and the status.</summary>
    public Task InvokeAsync(HttpContext context)
    {
        context.RequestServices = _services; // No request scope is needed, because all services are singletons.
        return _pipeline(context);
    }

    public void Dispose() => _services.Dispose();
}
