using Pinyon.Messages;
using Pinyon.Migration;

namespace Pinyon.Tests.Migration;

/// <summary>Tests how a node handles the slot status of processes that are missing from its member list.</summary>
public sealed class UnlistedPeerTests
{
    [Fact]
    public void Status_OfMoreUnlistedProcessesThanTheLimit_IsRefused() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            for (int i = 0; i < SlotCoordinator.MaxUnlistedPeers; i++)
            {
                (await SendStatusAsync(cluster['a'], $"unlisted-{i}")).ShouldBe(PeerStatus.Found);
            }

            (await SendStatusAsync(cluster['a'], "surplus")).ShouldBe(PeerStatus.Busy);

            // The node finds the processes unreachable, and forgets them.
            await cluster.PassAsync(5_000);
            (await SendStatusAsync(cluster['a'], "surplus")).ShouldBe(PeerStatus.Found);
        });

    private static async Task<PeerStatus> SendStatusAsync(PinyonNode node, string name)
    {
        var sender = new Member(name, $"{name}:7946");
        var message = new SlotStatusMessage(new SlotStatus(RunId: 1), Sequence: 1, sender, OutageStart: 0);
        PeerRequest request = PeerRequest.CreatePing(clock: 0) with
        {
            Operation = PeerOperation.ExchangeSlotStatus,
            Items = [new PeerItem { Detail = message }],
        };
        PeerReply reply = await node.Handler.HandleAsync(request, CancellationToken.None);
        return reply.Results[0].Status;
    }
}
