using System.Net;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.TestKit.Processes;

namespace Pinyon.Peering.Tests.Hosting;

/// <summary>A real peer port on a free loopback port.</summary>
internal sealed class PeerHost : IAsyncDisposable
{
    private readonly PeerServer _server;
    private readonly FakeLogCollector _log;

    private PeerHost(PeerServer server, Uri address, FakeLogCollector log)
    {
        _server = server;
        _log = log;
        Address = address;
    }

    public Uri Address { get; }

    /// <summary>The logged warnings and errors.</summary>
    public IReadOnlyCollection<string> Warnings => _log.DetailedLines;

    /// <summary>Starts a peer port.</summary>
    public static async Task<PeerHost> StartAsync(
        IPeerHandler handler, PeeringOptions? options = null, MessageBudgets? budgets = null, int? port = null)
    {
        var log = new FakeLogCollector();
        ILoggerFactory loggers = log.CreateFactory(LogLevel.Warning);
        var server = new PeerServer(
            handler,
            budgets ?? MessageBudgets.Unbounded,
            new IPEndPoint(IPAddress.Loopback, port ?? Ports.Next()),
            options ?? TestPeering.Untimed,
            loggers)
        {
            Members = static () => [new Member("test", "127.0.0.1:1")], // makes the test client a known member
        };
        await server.StartAsync(TestContext.Current.CancellationToken);
        return new PeerHost(server, new Uri($"http://{server.EndPoint}"), log);
    }

    /// <summary>The statistics of the peer port.</summary>
    public PeerPortStatistics Port => _server.Statistics;

    /// <summary>Stops the peer port, and waits for its large replies.</summary>
    public Task StopAsync(CancellationToken cancellationToken) => _server.StopAsync(cancellationToken);

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
