using System.Net.Sockets;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>Carries the gossip of a world. Each message travels on its own: it may be lost, come twice, and overtake
/// others.</summary>
internal sealed class SimulatedGossip(World world)
{
    private const double Loss = 0.05;

    private const double Duplication = 0.1;

    private static readonly TimeSpan Slowest = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<HostPort, SimulatedNode> _nodes = [];
    private readonly Dictionary<(HostPort From, HostPort To), InProcessLinkState> _links = [];

    /// <summary>The way of one process to the others.</summary>
    public IGossipTransport From(Member member, SimulatedProcess process) => new Sender(this, member.Address, process);

    /// <summary>Hands what is sent to a node's address to this process from now on.</summary>
    public void Listen(SimulatedNode node) => _nodes[node.Member.Address] = node;

    public void Set(Member from, Member to, InProcessLinkState link) => _links[(from.Address, to.Address)] = link;

    private async Task SendAsync(HostPort from, HostPort to, ReadOnlyMemory<byte> message)
    {
        await world.PauseAsync(Slowest);
        if (!_nodes.TryGetValue(to, out SimulatedNode? node) || node.Process.IsStopped)
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        if (_links.GetValueOrDefault((from, to)) is InProcessLinkState.Silent || world.Random.NextDouble() < Loss) return;
        _ = DeliverAsync(node, message);
        if (world.Random.NextDouble() >= Duplication) return;
        await world.PauseAsync(Slowest);
        _ = DeliverAsync(node, message);
    }

    private static async Task DeliverAsync(SimulatedNode node, ReadOnlyMemory<byte> message)
    {
        await node.Time.WhenRunningAsync();
        if (!node.Process.IsStopped) node.Gossip!.Receive(message.Span);
    }

    private sealed class Sender(SimulatedGossip gossip, HostPort from, SimulatedProcess process) : IGossipTransport
    {
        public Task SendAsync(
            GossipPeer to, ReadOnlyMemory<byte> message, bool useNewConnection, CancellationToken cancellationToken) =>
            process.IsStopped ? Task.CompletedTask : gossip.SendAsync(from, to.Address, message);
    }
}
