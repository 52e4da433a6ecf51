using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Diagnostics;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Gossip;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;

namespace Pinyon.Peering.Tests;

/// <summary>Tests that no kind of connection carries data to or from a node that is not the intended member.</summary>
public sealed class ClusterVerifierTests
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly RecordingPeerHandler _handler = new() { Hello = new PeerHello("n3", RunId: 7, Clock: 1) };
    private readonly FakeTimeProvider _time = new();
    private readonly FakeLogCollector _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("billing", "n3", 0, 10, false, "belongs to cluster 'billing', not 'shop'")]
    [InlineData("billing", "n3", 0, 10, true, "belongs to cluster 'billing', not 'shop'")]
    [InlineData("billing", "n3", 0, 200_000, false, "belongs to cluster 'billing', not 'shop'")]
    [InlineData("billing", "n3", 0, 200_000, true, "belongs to cluster 'billing', not 'shop'")]
    [InlineData("shop", "n2", 0, 10, false, "is named 'n3', not 'n2'")]
    [InlineData("shop", "n2", 0, 200_000, false, "is named 'n3', not 'n2'")]
    [InlineData("shop", "n3", 6, 10, true, "is a new process with the same name")]
    [InlineData("shop", "n3", 6, 200_000, false, "is a new process with the same name")]
    public async Task A_request_to_a_node_with_the_wrong_identity_fails_without_being_sent(
        string serverCluster, string name, int runId, int length, bool isEncrypted, string reason)
    {
        await using PeerHost host = await PeerHost.StartAsync(_handler, CreateOptions(serverCluster, isEncrypted));
        using var transport = new PeerTransport(CreateOptions("shop", isEncrypted));
        using IPeer peer =
            ((IPeerTransport)transport).Connect(new Member(name, host.Address.Authority) { RunId = (ulong)runId });

        PeerException error = await Should.ThrowAsync<PeerException>(
            peer.SendAsync(PeerRequests.Set("k"u8, new byte[length]), LongTimeout, Token).AsTask());

        error.Failure.ShouldBe(PeerFailure.Unreachable);
        error.WasNeverSent.ShouldBeTrue();
        error.Message.ShouldEndWith(reason);
        _handler.Requests.ShouldBeEmpty();
    }

    [Fact]
    public async Task Probes_and_gossip_to_another_cluster_are_refused_and_logged_once_per_side()
    {
        await using PeerHost host = await PeerHost.StartAsync(_handler, CreateOptions("billing"));
        PeeringOptions options = CreateOptions("shop");
        using var transport = new PeerTransport(options);
        var gossip = new GossipTransport(options, _ => null);
        var address = new HostPort("127.0.0.1", host.Address.Port);

        (await transport.ProbeAsync(address, Token)).ShouldBeNull();
        await Should.ThrowAsync<ForeignNodeException>(
            gossip.SendAsync(new GossipPeer(address), new byte[1], useNewConnection: true, Token));

        _log.DetailedLines.Count.ShouldBe(2);
        host.Warnings.ShouldBeEmpty();
        host.Port.ForeignContacts.ShouldBe(2);
        options.Verifier.ForeignNodes.Problem
            .ShouldBe($"The node at {address} belongs to cluster 'billing', not 'shop'.");
        _time.Advance(TimeSpan.FromMinutes(1));
        options.Verifier.ForeignNodes.Problem.ShouldBeNull();
    }

    // Each letter is a listed address, and the client connects to x.
    [Theory]
    [InlineData("abx", "cdx", false)]
    [InlineData("ax", "cx", false)]
    [InlineData("abx", "abx", true)]
    [InlineData("abx", "bx", true)]
    [InlineData("ax", "x", true)]
    [InlineData("", "cdx", true)]
    [InlineData("abx", "cdy", true)]
    public void A_peer_is_refused_if_both_member_lists_share_only_the_server_address(
        string clientList, string serverList, bool isAccepted)
    {
        var client = new ClusterVerifier { ListAddresses = () => clientList.Select(ToAddress) };
        var server = new ClusterVerifier { ListAddresses = () => serverList.Select(ToAddress) };
        var recipient = new HelloRecipient(ToAddress('x'), "n3");
        HelloMessage hello = client.CreateClientHello(PeerHello.Unknown, recipient);
        HelloMessage.Read(hello.ToBytes(), out HelloMessage? received, out _);

        HelloMessage answer = server.AnswerClient(_handler.Hello, received!);

        (answer.RejectionReason.Length == 0).ShouldBe(isAccepted);
        (client.VerifyServer(recipient, hello, answer) is null).ShouldBe(isAccepted);

        static HostPort ToAddress(char letter) => new($"{letter}", 7946);
    }

    [Fact]
    public void Only_a_limited_number_of_foreign_cluster_names_is_logged()
    {
        ClusterVerifier server = CreateOptions("shop").Verifier;

        for (int i = 0; i < 2 * ForeignNodeLog.MaxLoggedNodes; i++)
        {
            server.AnswerClient(_handler.Hello, new HelloMessage(PeerHello.Unknown) { ClusterName = $"a\n{i}" });
        }

        _log.DetailedLines.Count.ShouldBe(ForeignNodeLog.MaxLoggedNodes);
        _log.DetailedLines.ShouldAllBe(line => !line.Contains('\n'));
        server.ForeignNodes.Problem.ShouldBeNull();
    }

    private PeeringOptions CreateOptions(string cluster, bool isEncrypted = false) => TestPeering.Untimed with
    {
        Verifier = new ClusterVerifier(cluster, new ForeignNodeLog(_log.CreateLogger(LogLevel.Warning), _time)),
        Identity = isEncrypted ? MemberFiles.WithSecret("n3", MemberFiles.Secret) : null,
        TimeProvider = _time,
    };
}
