using System.Diagnostics;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Port;

/// <summary>
/// The HTTP/2 application on the peer port, which hosts the bulk service, gRPC health checks and gRPC reflection.
/// </summary>
/// <remarks>
/// It has its own service container, so none of the host application's endpoints or middleware apply.
/// </remarks>
internal sealed class PeerApplication : IHttpApplication<DefaultHttpContext>, IHostApplicationLifetime, IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly ServiceProvider _services;
    private readonly RequestDelegate _pipeline;

    public PeerApplication(ILoggerFactory loggers)
    {
        _services = BuildServices(loggers);
        var builder = new ApplicationBuilder(_services);
        builder.UseRouting();
        builder.UseEndpoints(endpoints =>
        {
            endpoints.MapGrpcHealthChecksService();
            PeerReflection.Map(endpoints);
        });
        _pipeline = builder.Build();
    }

    /// <summary>The private service container that routing and gRPC use on the peer port.</summary>
    public IServiceProvider Services => _services;

    CancellationToken IHostApplicationLifetime.ApplicationStarted => new(canceled: true);

    CancellationToken IHostApplicationLifetime.ApplicationStopping => _stopping.Token;

    CancellationToken IHostApplicationLifetime.ApplicationStopped => default;

    /// <summary>
    /// Signals that the server is shutting down. The signal ends the gRPC health service's streaming Watch calls, which
    /// would otherwise stay open and prevent the server from stopping.
    /// </summary>
    public void StopApplication() => _stopping.Cancel();

    /// <inheritdoc/>
    public DefaultHttpContext CreateContext(IFeatureCollection contextFeatures) => new(contextFeatures);

    /// <inheritdoc/>
    public async Task ProcessRequestAsync(DefaultHttpContext context)
    {
        if (context.RequestAborted.IsCancellationRequested) return;
        BulkCallLimiter.ConnectionQuota callQuota =
            context.Features.GetRequiredFeature<BulkCallLimiter.ConnectionQuota>();
        callQuota.Acquire();
        try
        {
            context.RequestServices = _services; // No request scope is needed, because all services are singletons.
            await _pipeline(context);
            context.Features.Get<RapidResetGuard>()?.OnCallCompleted();
        }
        finally
        {
            callQuota.Release();
        }
    }

    /// <inheritdoc/>
    public void DisposeContext(DefaultHttpContext context, Exception? exception)
    {
        Http2StreamPooling.Exclude(context.Features);
        context.Uninitialize();
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _services.DisposeAsync();

    private ServiceProvider BuildServices(ILoggerFactory loggers)
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.AddSingleton(new NonDisposingLoggerFactory(loggers));
        services.AddSingleton<ILoggerFactory>(provider => provider.GetRequiredService<NonDisposingLoggerFactory>());
        services.AddSingleton(new DiagnosticListener("Pinyon.Peering"));
        services.AddSingleton<IHostApplicationLifetime>(this);
        services.AddGrpc(static options => options.MaxReceiveMessageSize = 64 << 10);

        // Disable gRPC compression. The message size limit applies only to the compressed bytes, so a message of 64 KB
        // could expand to 64 MB in memory.
        services.PostConfigure<GrpcServiceOptions>(static options => options.CompressionProviders.Clear());

        // Register a gRPC health check that always reports healthy, so it shows only that the peer port responds.
        // Whether the node is ready to serve is reported by its admin endpoints instead.
        services.AddGrpcHealthChecks(static options => options.Services.Map("", static _ => true))
            .AddCheck("port", static () => HealthCheckResult.Healthy());
        PeerReflection.AddTo(services);
        return services.BuildServiceProvider();
    }

    /// <summary>
    /// Wraps the host application's logger factory, so that disposing the peer port's services does not dispose the
    /// factory, and so that those services log only warnings and errors.
    /// </summary>
    private sealed class NonDisposingLoggerFactory(ILoggerFactory loggers) : ILoggerFactory
    {
        public ILogger CreateLogger(string categoryName) => new WarningLogger(loggers.CreateLogger(categoryName));

        public void AddProvider(ILoggerProvider provider) => loggers.AddProvider(provider);

        public void Dispose()
        {
        }
    }
}
