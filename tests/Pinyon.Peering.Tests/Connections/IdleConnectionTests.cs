using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Port;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests that both ends of a peer connection have a thread only while the connection is busy.</summary>
[Trait("Tier", "integration")]
public sealed class IdleConnectionTests : IAsyncDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly ReadLoopWatchdog _watchdog = new(TimeProvider.System);
    private readonly RecordingPeerHandler _handler = new();
    private readonly ThreadCounter _clientThreads = new();
    private readonly ThreadCounter _serverThreads = new();
    private readonly List<OutboundConnection> _clients = [];
    private PeerListener _listener = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(Close);
        await _listener.DisposeAsync();
        _watchdog.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Idle_connections_hold_no_thread_until_their_next_request(bool isEncrypted)
    {
        await ConnectAndParkAsync(count: 10, isEncrypted);

        // The large key needs several reads and TLS records in both directions.
        await Task.WhenAll(GetAsync(_clients[3], keyLength: 1), GetAsync(_clients[7], keyLength: 40_000));
        await WhenNoThreadRunsAsync();
        await Task.WhenAll(_clients.SelectMany(client => Enumerable.Range(1, 50).Select(i => GetAsync(client, i))));

        _listener.CountConnections(_ => true).ShouldBe(10);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Closing_one_end_of_an_idle_connection_closes_the_other_end(bool isEncrypted)
    {
        await ConnectAndParkAsync(count: 2, isEncrypted);

        Close(_clients[0]);
        await Wait.UntilAsync(() => _listener.CountConnections(_ => true) == 1);
        _clients[1].IsClosed.ShouldBeFalse();

        await _listener.StopAsync(Token).WaitAsync(LongTimeout, Token);
        await Wait.UntilAsync(() => _clients[1].IsClosed);
        await WhenNoThreadRunsAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_idle_connection_that_cannot_get_a_thread_closes_without_affecting_others(bool isAtServer)
    {
        await ConnectAndParkAsync(count: 2, isEncrypted: false);
        ThreadCounter threads = isAtServer ? _serverThreads : _clientThreads;

        threads.IsExhausted = true;
        var error = await Assert.ThrowsAsync<PeerException>(() => GetAsync(_clients[0], keyLength: 1));
        await Wait.UntilAsync(() => _listener.CountConnections(_ => true) == 1);
        threads.IsExhausted = false;

        error.Failure.ShouldBe(PeerFailure.Unreachable);
        await GetAsync(_clients[1], keyLength: 1);
    }

    private static void Close(OutboundConnection client) => client.Close(PeerFailure.Unreachable, "the test closed it");

    private static async Task GetAsync(OutboundConnection client, int keyLength)
    {
        byte[] key = [.. Enumerable.Range(0, keyLength).Select(i => (byte)i)];
        PeerReply reply = await client.SendAsync(PeerRequests.Get(key), LongTimeout, Token);
        reply.Results.Single().Value.ToArray().ShouldBe(key);
    }

    private async Task ConnectAndParkAsync(int count, bool isEncrypted)
    {
        PeerIdentity? CreateIdentity(string name) =>
            isEncrypted ? MemberFiles.WithSecret(name, MemberFiles.Secret) : null;

        _listener = new PeerListener(
            new IPEndPoint(IPAddress.Loopback, 0),
            new PeerPortContext(_handler, NullLogger.Instance, TimeProvider.System),
            TestPeering.RealTime with { Identity = CreateIdentity("node1") },
            isMember: static _ => true)
        {
            StartThread = _serverThreads.Start,
        };
        var member = new Member("node1", $"{_listener.EndPoint}");
        var options = new PeerConnectionOptions
        {
            Identity = CreateIdentity("node2"),
            KeepAliveTimeout = Timeout.InfiniteTimeSpan,
        };
        for (int i = 0; i < count; i++)
        {
            var client = new OutboundConnection(member, options, observer: null);
            _clients.Add(client);
            new OutboundConnectionDriver(client, member, options, _watchdog) { StartThread = _clientThreads.Start }
                .Start();
            await GetAsync(client, keyLength: 1);
        }

        await WhenNoThreadRunsAsync();
    }

    private Task WhenNoThreadRunsAsync() => Wait.UntilAsync(() => _clientThreads.Count + _serverThreads.Count == 0);

    private sealed class ThreadCounter
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public bool IsExhausted { get; set; }

        public void Start(Action run, Action<Exception> onError)
        {
            if (IsExhausted) throw new IOException("There is no other thread.");
            Interlocked.Increment(ref _count);
            ConnectionThread.Start(RunAndCount, onError);

            void RunAndCount()
            {
                try
                {
                    run();
                }
                finally
                {
                    Interlocked.Decrement(ref _count);
                }
            }
        }
    }
}
