using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>
/// Runs the membership conformance tests with gossip, among nodes that share a clock and have no message delay.
/// </summary>
public sealed class GossipMembershipTests : MembershipTests, IGossipTransport
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    private readonly ManualTimeProvider _time = new();
    private readonly Dictionary<HostPort, GossipMembership> _nodes = [];
    private bool _isCut;
    private Exception? _fault;

    Task IGossipTransport.SendAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, bool useNewConnection, CancellationToken cancellationToken)
    {
        if (_fault is not null) return Task.FromException(_fault);
        if (!_isCut) _nodes.GetValueOrDefault(to.Address)?.Receive(message.Span);
        return Task.CompletedTask;
    }

    protected override async Task<IMembershipProvider> StartAsync(params Member[] members)
    {
        GossipMembership source = Start(A);
        await TryChangeAsync(source, members);
        return source;
    }

    protected override async Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members)
    {
        string[] names = [.. members.Select(member => member.Name)];
        foreach (Member gone in source.Current.Members.Where(known => !names.Contains(known.Name)))
        {
            Task leave = _nodes[gone.Address].LeaveAsync();
            Pass(TimeSpan.FromSeconds(1));
            await leave;
            await _nodes[gone.Address].DisposeAsync();
            _nodes.Remove(gone.Address);
        }

        foreach (Member joining in members.Where(member => !_nodes.ContainsKey(member.Address)))
        {
            Start(joining, A.Address);
        }

        for (int i = 0; source.Current.Members.Length != members.Length; i++)
        {
            i.ShouldBeLessThan(100, "ten seconds are over");
            Pass(Step);
        }

        return true;
    }

    protected override IMembershipProvider StartUnanswered() => Start(A, B.Address);

    protected override Task<bool> TryFailAsync(IMembershipProvider source)
    {
        _isCut = true;
        Pass(TimeSpan.FromSeconds(3)); // longer than a direct ping and its indirect pings
        _isCut = false;
        return Task.FromResult(true);
    }

    protected override void Pass(TimeSpan time) => _time.Advance(time);

    private GossipMembership Start(Member self, params HostPort[] seeds) => Start(self, _time, seeds);

    private GossipMembership Start(Member self, TimeProvider time, params HostPort[] seeds)
    {
        var options = new GossipOptions { Self = self with { RunId = self.Name[0] }, Seeds = seeds };
        return _nodes[self.Address] = new GossipMembership(options, this, time, NullLogger.Instance);
    }

    public static TheoryData<Exception?, string> Silences => new()
    {
        { null, "a member list instead of gossip" },
        { new SocketException((int)SocketError.ConnectionRefused), "Connection refused" },
        { new PeerCertificateException("its certificate has no DNS name"), "its certificate has no DNS name" },
        { new PeerCertificateException("CN=b is not a member"), "CN=b is not a member" },
        { new ForeignNodeException("the node belongs to cluster 'b'"), "the node belongs to cluster 'b'" },
        { new AuthenticationException("handshake failure"), "the remote side closed the connection" },
        { new IOException("Disconnected."), "not the HTTP port, and that all members have the same secret. This" },
        { new SocketException((int)SocketError.TryAgain), "the host name does not resolve" },
    };

    [Theory]
    [MemberData(nameof(Silences), DisableDiscoveryEnumeration = true)]
    public async Task A_join_that_gets_no_reply_logs_the_reason(Exception? fault, string reason)
    {
        var log = new FakeLogCollector();
        var options = new GossipOptions { Self = A with { RunId = 1 }, Seeds = [B.Address] };
        _fault = fault;
        await using var source = new GossipMembership(options, this, _time, log.CreateLogger(LogLevel.Information));

        Task join = source.JoinAsync(Cancellation);
        Pass(TimeSpan.FromSeconds(5));
        await join;

        // Seeds that refuse connections may only be starting later than this node.
        if (reason is "Connection refused") log.Texts.ShouldBeEmpty();
        Pass(TimeSpan.FromSeconds(10));
        await log.WaitForEventAsync("31 NoSeedReplied");
        log.Texts.ShouldHaveSingleItem().ShouldContain(reason);
    }

    [Fact]
    public async Task A_join_ends_at_once_if_the_name_of_its_seed_does_not_resolve()
    {
        _fault = new SocketException((int)SocketError.HostNotFound);
        await using GossipMembership source = Start(A, B.Address);
        Task join = source.JoinAsync(Cancellation);

        Pass(Step);

        await join;
        source.Problem.ShouldNotBeNull().ShouldContain($"{B.Address}");
    }

    [Fact]
    public async Task A_name_conflict_found_after_the_join_isolates_the_node_and_is_reported()
    {
        var log = new FakeLogCollector();
        var other = new GossipPeer(B.Address, B.Name, 99);
        var options = new GossipOptions { Self = A with { RunId = 1 }, Seeds = [other.Address] };
        await using var source = new GossipMembership(options, this, _time, log.CreateLogger(LogLevel.Information));
        Task join = source.JoinAsync(Cancellation);
        Pass(TimeSpan.FromSeconds(5));
        await join;

        var conflicting = new Member(A.Name, "rival.test:1") { RunId = 7 };
        Rumor[] table = [new(conflicting, 1), new(B with { RunId = other.RunId }, 1)];
        Receive(source, new GossipMessage(GossipMessageType.PushPull) { From = other, Rumors = table });
        source.Current.Members.Length.ShouldBe(2);
        Receive(
            source,
            new GossipMessage(GossipMessageType.Ack) { From = GossipPeer.FromMember(conflicting), Subject = A.Name });

        source.Current.Members.ShouldBe([options.Self]);
        source.Problem.ShouldNotBeNull().ShouldContain("rival.test:1, so this node has separated");
        log.Texts.ShouldContain(text => text.Contains("rival.test"));
    }

    [Theory]
    [InlineData(long.MaxValue)]
    [InlineData(24 * 60 * 60 * 1_000L)]
    public async Task A_member_stays_alive_despite_a_suspicion_with_a_very_high_incarnation(long ahead)
    {
        await using GossipMembership a = Start(A);
        await using GossipMembership b = Start(B, A.Address);
        Pass(TimeSpan.FromSeconds(3));
        ulong incarnation = Math.Min((ulong)_time.GetUtcNow().ToUnixTimeMilliseconds() + (ulong)ahead, long.MaxValue);
        var rumor = new Rumor(A with { RunId = A.Name[0], State = MemberState.Suspect }, incarnation, "liar");

        Receive(b, new GossipMessage(GossipMessageType.Rumors) { From = new(B.Address, "liar", 99), Rumors = [rumor] });

        Pass(TimeSpan.FromMinutes(1));
        b.Current.Members.Select(member => member.State).ShouldBe([MemberState.Alive, MemberState.Alive]);
    }

    [Fact]
    public async Task A_node_whose_clock_is_set_back_by_days_still_sees_new_members()
    {
        var clock = new NodeTimeProvider(_time);
        await using GossipMembership a = Start(A, clock);
        clock.ShiftWallClock(TimeSpan.FromDays(-3));

        await using GossipMembership b = Start(B, A.Address);
        Pass(TimeSpan.FromSeconds(3));

        a.Current.Members.Length.ShouldBe(2);
    }

    /// <summary>Delivers a message as if it came from the cluster that the member A has founded.</summary>
    private static void Receive(GossipMembership source, GossipMessage message)
    {
        ulong clusterId = source.Current.Members.Single(member => member.Name == A.Name).RunId;
        source.Receive(GossipCodec.Write(message with { ClusterId = clusterId }));
    }
}
