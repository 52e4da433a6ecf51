using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Gossip;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Gossip;

/// <summary>Tests gossip over a real peer port, with and without member authentication.</summary>
public sealed class GossipTransportTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public async Task All_members_discover_each_other_after_joining_through_one_seed(bool isProven)
    {
        string[] secrets = isProven ? [MemberFiles.Secret] : [];
        PeeringOptions options = TestPeering.RealTime;
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], secrets, options);
        await using GossipingNode two = await GossipingNode.StartAsync("two", [one.Address], secrets, options);
        await using GossipingNode three = await GossipingNode.StartAsync("three", [two.Address], secrets, options);

        foreach (GossipingNode node in new[] { one, two, three }) await node.SeesAsync("one", "three", "two");
    }

    [Fact]
    public async Task A_node_with_a_different_secret_cannot_join()
    {
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], [MemberFiles.Secret]);
        PeerIdentity identity = MemberFiles.WithSecret("two", MemberFiles.Secret.Replace('0', '9'));
        GossipTransport outsider = ClientWithoutTimeLimit(identity);

        var refusal = await Should.ThrowAsync<PeerCertificateException>(
            outsider.SendAsync(new GossipPeer(one.Address), Hello(), useNewConnection: false, Token));

        refusal.Message.ShouldContain("not created with the cluster's secret");
        (await one.Log.WaitForAsync(_ => true))
            .ShouldMatch("it refused this node's certificate|not created with the cluster's secret");
        one.Membership.Current.Members.Length.ShouldBe(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Gossip_arrives_over_both_reused_and_new_connections(bool afresh)
    {
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], []);
        GossipTransport client = ClientWithoutTimeLimit();
        for (int i = 0; i < 3; i++)
        {
            await client.SendAsync(new GossipPeer(one.Address, "one"), Hello($"m{i}"), afresh, Token);
        }

        one.Membership.Current.Members.Select(member => member.Name).ShouldBe(["m0", "m1", "m2", "one"]);
    }

    // A join takes several messages for each member, and each new connection would cost a TLS handshake.
    [Fact]
    public async Task Consecutive_gossip_messages_to_a_member_share_one_connection()
    {
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], [MemberFiles.Secret]);
        GossipTransport client = ClientWithoutTimeLimit(MemberFiles.WithSecret("two", MemberFiles.Secret));
        using var proxy = new TcpListener(IPAddress.Loopback, 0);
        proxy.Start();
        var to = new GossipPeer(new HostPort("127.0.0.1", ((IPEndPoint)proxy.LocalEndpoint).Port), "one");
        Task first = client.SendAsync(to, Hello("m0"), useNewConnection: false, Token);

        // The proxy forwards one connection, and refuses all later ones.
        using TcpClient inbound = await proxy.AcceptTcpClientAsync(Token);
        proxy.Stop();
        using var outbound = new TcpClient("127.0.0.1", one.Address.Port);
        _ = inbound.GetStream().CopyToAsync(outbound.GetStream(), Token);
        _ = outbound.GetStream().CopyToAsync(inbound.GetStream(), Token);
        await first;
        await client.SendAsync(to, Hello("m1"), useNewConnection: false, Token);

        one.Membership.Current.Members.Select(member => member.Name).ShouldBe(["m0", "m1", "one"]);
    }

    [Fact]
    public async Task Gossip_arrives_over_the_regular_peer_connection()
    {
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], []);
        using var transport = new PeerTransport(TestPeering.Untimed);
        using var peer = (Peer)((IPeerTransport)transport).Connect(new Member("one", one.Address.ToString()));

        peer.SendGossip(Hello("by peer connection"));

        await one.SeesAsync("by peer connection", "one");
    }

    [Fact]
    public async Task Malformed_gossip_messages_are_dropped_and_logged_once()
    {
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], []);
        GossipTransport client = ClientWithoutTimeLimit();
        var to = new GossipPeer(one.Address);
        byte[] good = Hello();
        byte[] older = [.. good[..2], 0, 0, .. good[4..]], newer = [.. good[..2], 9, 9, .. good[4..]];
        byte[] lying = [0xFF, 0x7F, .. good[2..]];

        foreach (byte[] message in new[] { new byte[100], older, newer, lying, good[..^1] })
        {
            await client.SendAsync(to, message, useNewConnection: false, Token);
        }

        one.Membership.Statistics.Dropped.ShouldBe(5);
        one.Membership.Current.Members.Length.ShouldBe(1);
        await one.Log.WaitForAsync(_ => true);
        one.Log.DetailedLines.ShouldHaveSingleItem().ShouldContain("it was malformed");
    }

    [Fact]
    public async Task Gossip_to_many_addresses_does_not_accumulate_open_connections()
    {
        Assert.SkipWhen(OperatingSystem.IsMacOS(), "macOS has only one loopback address.");
        const int count = 100;
        await using GossipingNode one = await GossipingNode.StartAsync("one", [], [], address: IPAddress.Any);
        GossipTransport client = ClientWithoutTimeLimit();

        for (int i = 1; i <= count; i++)
        {
            var to = new GossipPeer(new HostPort($"127.0.0.{i}", one.Address.Port), $"n{i}", (ulong)i);
            await client.SendAsync(to, Hello(), useNewConnection: false, Token);
        }

        one.Connections.ShouldBeLessThan(count / 2); // the port notices the closed connections slightly later
    }

    [Fact]
    public async Task At_the_concurrency_limit_gossip_to_unknown_members_is_skipped_first()
    {
        using var silent = new Socket(SocketType.Stream, ProtocolType.Tcp);
        silent.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        silent.Listen(2 * GossipTransport.MaxConcurrentSends);
        var address = new HostPort("127.0.0.1", ((IPEndPoint)silent.LocalEndPoint!).Port);
        var time = new ManualTimeProvider();
        var client = new GossipTransport(TestPeering.Untimed with { TimeProvider = time }, _ => null);

        List<Task> toUnknownMembers = Send(new GossipPeer(address, "stranger", 1));
        List<Task> toSeeds = Send(new GossipPeer(address));

        toUnknownMembers.Count(task => !task.IsCompleted).ShouldBe(GossipTransport.MaxSendsToUnknownMembers);
        toSeeds.Count(task => !task.IsCompleted)
            .ShouldBe(GossipTransport.MaxConcurrentSends - GossipTransport.MaxSendsToUnknownMembers);
        time.Advance(TimeSpan.FromSeconds(1));
        await Task.WhenAll([.. toUnknownMembers, .. toSeeds]).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Send(new GossipPeer(address)).Count(task => !task.IsCompleted).ShouldBe(GossipTransport.MaxConcurrentSends);

        List<Task> Send(GossipPeer to) =>
        [
            .. Enumerable.Range(0, GossipTransport.MaxConcurrentSends + 1)
                .Select(_ => client.SendAsync(to, Hello(), useNewConnection: false, Token)),
        ];
    }

    private static GossipTransport ClientWithoutTimeLimit(PeerIdentity? identity = null) =>
        new(TestPeering.Untimed with { Identity = identity }, _ => null);

    /// <summary>Encodes a gossip message with which a new member joins and reports itself as alive.</summary>
    private static byte[] Hello(string name = "new")
    {
        var member = new Member(name, "127.0.0.1:1") { RunId = 5 };
        var message = new GossipMessage(GossipMessageType.Join)
        {
            From = GossipPeer.FromMember(member),
            Rumors = [new Rumor(member, 1)],
        };
        return GossipCodec.Write(message);
    }

    /// <summary>A peer port with a gossip membership provider.</summary>
    private sealed class GossipingNode : IAsyncDisposable
    {
        private readonly PeerTransport _transport;
        private readonly PeerServer _server;
        private readonly ManualTimeProvider? _time;

        private GossipingNode(
            string name, IReadOnlyList<HostPort> seeds, PeeringOptions options, IPAddress address)
        {
            ILoggerFactory loggers = Log.CreateFactory(LogLevel.Warning);
            Address = new HostPort("127.0.0.1", Pinyon.TestKit.Processes.Ports.Next());
            _time = options.TimeProvider as ManualTimeProvider;
            _transport = new PeerTransport(options);
            Membership = _transport.Join(
                new GossipOptions { Self = new Member(name, Address.ToString()), Seeds = seeds }, loggers);
            _server = new PeerServer(
                new RecordingPeerHandler(),
                MessageBudgets.Unbounded,
                new IPEndPoint(address, Address.Port),
                options,
                loggers,
                Membership);
        }

        public HostPort Address { get; }

        public GossipMembership Membership { get; }

        public FakeLogCollector Log { get; } = new();

        public long Connections => _server.Statistics.PeerConnections;

        public static async Task<GossipingNode> StartAsync(
            string name, HostPort[] seeds, string[] secrets, PeeringOptions? options = null, IPAddress? address = null)
        {
            PeerIdentity? identity = secrets.Length > 0 ? MemberFiles.WithSecret(name, secrets) : null;
            options = (options ?? TestPeering.Untimed) with { Identity = identity, InsecurePeers = true };
            var node = new GossipingNode(name, seeds, options, address ?? IPAddress.Loopback);
            await node._server.StartAsync(Token);
            await node.AdvanceUntilAsync(node.Membership.JoinAsync(Token));
            return node;
        }

        public async Task SeesAsync(params string[] names)
        {
            await foreach (MembershipSnapshot snapshot in Membership.WatchAsync(Token))
            {
                if (snapshot.Members.Select(member => member.Name).SequenceEqual(names)) return;
            }
        }

        public async ValueTask DisposeAsync()
        {
            await AdvanceUntilAsync(Membership.DisposeAsync().AsTask());
            await _server.DisposeAsync();
            _transport.Dispose();
        }

        private async Task AdvanceUntilAsync(Task task)
        {
            await TestKit.Wait.UntilAsync(() =>
            {
                if (!task.IsCompleted) _time?.Advance(TimeSpan.FromMilliseconds(250));
                return task.IsCompleted;
            });
            await task;
        }
    }
}
