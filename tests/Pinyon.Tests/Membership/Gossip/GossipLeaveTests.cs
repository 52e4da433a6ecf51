using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>A leaving node waits for its announcement to spread only if it knows another member.</summary>
public sealed class GossipLeaveTests : IGossipTransport
{
    private static readonly Member A = new("a", "a.test:1") { RunId = 1 };
    private static readonly Member B = new("b", "b.test:1") { RunId = 2 };

    private readonly ManualTimeProvider _time = new();
    private readonly Dictionary<HostPort, GossipMembership> _nodes = [];

    Task IGossipTransport.SendAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, bool useNewConnection, CancellationToken cancellationToken)
    {
        _nodes.GetValueOrDefault(to.Address)?.Receive(message.Span);
        return Task.CompletedTask;
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 10)]
    [InlineData(true, 0)]
    [InlineData(true, 10)]
    public async Task A_lone_node_leaves_at_once(bool hasSilentSeed, int uptimeSeconds)
    {
        await using GossipMembership a = Start(A, hasSilentSeed ? [B.Address] : []);
        _time.Advance(TimeSpan.FromSeconds(uptimeSeconds));

        a.LeaveAsync().IsCompletedSuccessfully.ShouldBeTrue();
    }

    [Fact]
    public async Task The_first_of_two_nodes_waits_for_its_announcement_and_the_last_leaves_at_once()
    {
        await using GossipMembership a = Start(A, []);
        await using GossipMembership b = Start(B, [A.Address]);
        _time.Advance(TimeSpan.FromSeconds(3));

        Task first = b.LeaveAsync();

        first.IsCompleted.ShouldBeFalse();
        a.LeaveAsync().IsCompletedSuccessfully.ShouldBeTrue();
        _time.Advance(TimeSpan.FromMilliseconds(500));
        await first;
    }

    private GossipMembership Start(Member self, HostPort[] seeds) => _nodes[self.Address] =
        new GossipMembership(new GossipOptions { Self = self, Seeds = seeds }, this, _time, NullLogger.Instance);
}
