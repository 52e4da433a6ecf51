using System.Net.Sockets;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Carries the gossip of a simulation. Each message may be lost, duplicated or reordered independently.
/// </summary>
internal sealed class SimulatedGossip(World world)
{
    private const double Loss = 0.05;

    private const double Duplication = 0.1;

    private static readonly TimeSpan Slowest = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<HostPort, SimulatedNode> _nodes = [];
    private readonly Dictionary<(HostPort From, HostPort To), InProcessLinkState> _links = [];

    /// <summary>Returns the gossip transport of one process.</summary>
    public IGossipTransport From(Member member, SimulatedProcess process) => new Sender(this, member.Address, process);

    /// <summary>Delivers messages for the node's address to this node from now on.</summary>
    public void Listen(SimulatedNode node) => _nodes[node.Member.Address] = node;

    public void Set(Member from, Member to, InProcessLinkState link) => _links[(from.Address, to.Address)] = link;

    private async Task SendAsync(HostPort from, HostPort to, ReadOnlyMemory<byte> message)
    {
        await world.PauseAsync(Slowest);
        if (!_nodes.TryGetValue(to, out SimulatedNode? node) || node.Process.IsStopped)
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        if (_links.GetValueOrDefault((from, to)) is InProcessLinkState.Silent || world.Random.NextDouble() < Loss)
        {
            return;
        }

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
