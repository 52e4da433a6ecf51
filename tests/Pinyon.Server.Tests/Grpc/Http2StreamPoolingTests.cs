using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests that the gRPC port's workaround for Kestrel's stream pool takes effect on this runtime.</summary>
public sealed class Http2StreamPoolingTests
{
    private const int Calls = 20;

    /// <summary>Exceeds the client's flow-control window, so that the call ends before its response is sent.</summary>
    private const int ResponseLength = 300 << 10;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Calls_get_complete_responses_and_never_reuse_a_stream_object()
    {
        var loggers = NullLoggerFactory.Instance;
        await using ServiceProvider services = new ServiceCollection().AddLogging().BuildServiceProvider();
        var application = new RecordingApplication();
        var options = new KestrelServerOptions { ApplicationServices = services };
        ListenOptions? endpoint = null;
        options.Listen(IPAddress.Loopback, port: 0, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            endpoint = listen;
        });
        var sockets = new SocketTransportFactory(Options.Create(new SocketTransportOptions()), loggers);
        using var kestrel = new KestrelServer(Options.Create(options), sockets, loggers);
        await kestrel.StartAsync(application, Cancellation);
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

        for (int i = 0; i < Calls; i++)
        {
            byte[] response = await client.GetByteArrayAsync($"http://{endpoint!.IPEndPoint}/", Cancellation);
            response.Length.ShouldBe(ResponseLength);
        }

        application.Streams.Distinct(ReferenceEqualityComparer.Instance).Count().ShouldBe(Calls);
    }

    /// <summary>Answers with large responses, and excludes each stream from the pool.</summary>
    private sealed class RecordingApplication : IHttpApplication<DefaultHttpContext>
    {
        public ConcurrentQueue<object> Streams { get; } = [];

        public DefaultHttpContext CreateContext(IFeatureCollection contextFeatures)
        {
            Streams.Enqueue(contextFeatures);
            return new DefaultHttpContext(contextFeatures);
        }

        public Task ProcessRequestAsync(DefaultHttpContext context)
        {
            context.Response.BodyWriter.Write(new byte[ResponseLength]);
            return Task.CompletedTask;
        }

        public void DisposeContext(DefaultHttpContext context, Exception? exception) =>
            Http2StreamPooling.Exclude(context.Features);
    }
}
