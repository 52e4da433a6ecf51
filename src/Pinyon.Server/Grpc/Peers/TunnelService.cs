using System.Diagnostics;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;

namespace Pinyon.Server.Grpc.Peers;

/// <summary>
/// Serves the one gRPC call of each <see cref="TunnelConnection"/>. The gRPC library has a service container of its
/// own, so the peer port offers none of the server's other endpoints.
/// </summary>
internal sealed class TunnelService : PeerTunnel.PeerTunnelBase, IHttpApplication<HttpContext>
{
    private readonly RequestDelegate _pipeline;

    public TunnelService()
    {
        var services = new ServiceCollection();
        services.AddLogging().AddSingleton(_ => new DiagnosticListener("Pinyon.Server.Grpc.Peers")).AddSingleton(this);
        services.AddGrpc(options => options.MaxReceiveMessageSize = ChunkStream.MaxMessageBytes);

        // Disable compression, because the size limit applies only to the compressed bytes.
        services.PostConfigure<GrpcServiceOptions>(options => options.CompressionProviders.Clear());
        Services = services.BuildServiceProvider();
        _pipeline = new ApplicationBuilder(Services)
            .UseRouting()
            .UseEndpoints(endpoints => endpoints.MapGrpcService<TunnelService>())
            .Build();
    }

    /// <summary>The service container, which the owner of this object must dispose.</summary>
    public ServiceProvider Services { get; }

    public override Task Open(
        IAsyncStreamReader<Chunk> requestStream, IServerStreamWriter<Chunk> responseStream, ServerCallContext context)
    {
        var connection = context.GetHttpContext().Features.GetRequiredFeature<TunnelConnection>();
        return connection.Call.RelayAsync(requestStream, responseStream);
    }

    public HttpContext CreateContext(IFeatureCollection contextFeatures) =>
        new DefaultHttpContext(contextFeatures) { RequestServices = Services };

    public async Task ProcessRequestAsync(HttpContext context)
    {
        var connection = context.Features.GetRequiredFeature<TunnelConnection>();
        await using ChunkStream call = connection.Call;
        if (connection.TryStartCall()) await _pipeline(context);
        else connection.Abort();
    }

    public void DisposeContext(HttpContext context, Exception? exception)
    {
    }
}
