using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Port;

namespace Pinyon.Peering.Tests.Hosting;

/// <summary>A real Kestrel on a free loopback port.</summary>
internal sealed class GrpcHost : IAsyncDisposable
{
    private readonly IAsyncDisposable _server;
    private readonly LogRecorder _log;

    private GrpcHost(IAsyncDisposable server, Uri address, LogRecorder log)
    {
        _server = server;
        _log = log;
        Address = address;
    }

    public Uri Address { get; }

    /// <summary>The logged warnings and errors.</summary>
    public IReadOnlyCollection<string> Warnings => _log.Lines;

    /// <summary>Starts a peer port.</summary>
    public static async Task<GrpcHost> StartAsync(
        IPeerHandler handler, PeeringOptions? options = null, MessageBudgets? budgets = null, int port = 0)
    {
        var log = new LogRecorder();
        var loggers = LoggerFactory.Create(logging => logging.AddProvider(log));
        var server = new PeerServer(
            handler,
            budgets ?? MessageBudgets.Unbounded,
            new IPEndPoint(IPAddress.Loopback, port),
            options ?? new PeeringOptions(),
            loggers)
        {
            Members = static () => [new Member("test", "127.0.0.1:1")], // makes the test client a known member
        };
        await server.StartAsync(TestContext.Current.CancellationToken);
        return new GrpcHost(server, new Uri($"http://{server.EndPoint}"), log);
    }

    /// <summary>Starts a web application that supports only HTTP/2, and answers a bulk hello.</summary>
    public static Task<GrpcHost> StartAsync(Action<IEndpointRouteBuilder> map) =>
        StartAsync(map, host => host.ConfigureKestrel(kestrel => kestrel.Listen(
            IPAddress.Loopback, port: 0, static listen =>
            {
                listen.Protocols = HttpProtocols.Http2;
                listen.Use(next => connection => AnswerHelloAsync(next, connection));
            })));

    public static async Task<GrpcHost> StartAsync(Action<IEndpointRouteBuilder> map, Action<IWebHostBuilder> listen)
    {
        var log = new LogRecorder();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders().AddProvider(log);
        listen(builder.WebHost);
        WebApplication app = builder.Build();
        map(app);
        await app.StartAsync(TestContext.Current.CancellationToken);
        return new GrpcHost(app, new Uri(app.Urls.Single()), log);
    }

    /// <summary>The deferred replies of the peer port.</summary>
    public DeferredReplyStore DeferredReplies => ((PeerServer)_server).DeferredReplies;

    /// <summary>The statistics of the peer port.</summary>
    public PeerPortStatistics Port => ((PeerServer)_server).Statistics;

    /// <summary>Stops the peer port, and waits for its running calls.</summary>
    public Task StopAsync(CancellationToken cancellationToken) => ((PeerServer)_server).StopAsync(cancellationToken);

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private static async Task AnswerHelloAsync(ConnectionDelegate next, ConnectionContext connection)
    {
        var bulk = new BulkConnection(connection);
        if (await bulk.HandshakeAsync(new ClusterVerifier(), new RecordingPeerHandler(), TimeProvider.System))
        {
            await next(connection);
        }
    }
}
