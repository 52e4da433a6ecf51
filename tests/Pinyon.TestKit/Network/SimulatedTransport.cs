using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections;

namespace Pinyon.TestKit.Network;

/// <summary>
/// Connects one process to the others over a <see cref="SimulatedNetwork"/>, like <c>PeerTransport</c> but without
/// threads.
/// </summary>
internal sealed class SimulatedTransport(
    SimulatedNetwork network, Member self, PeeringOptions options, MessageBudgets budgets) : IPeerTransport
{
    private readonly PeerConnectionOptions _connectionOptions = new()
    {
        ConnectTimeout = options.ConnectTimeout,
        Limits = options.CreateLimits(budgets),
        Time = options.TimeProvider,
    };

    public MessageBudgets Budgets => budgets;

    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new Peer(member, _connectionOptions, connection => _ = CarryAsync(connection, member), observer, _ => { });

    private async Task CarryAsync(OutboundConnection connection, Member member)
    {
        try
        {
            await InMemoryConnectionDriver.RunClientAsync(
                connection, await network.ConnectAsync(self, member, options));
        }
        catch (Exception fault)
        {
            connection.Close(fault);
        }
    }
}
