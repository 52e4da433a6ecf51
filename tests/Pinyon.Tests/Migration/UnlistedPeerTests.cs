using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>Tests how a node handles the slot status of processes that are missing from its member list.</summary>
public sealed class UnlistedPeerTests
{
    [Fact]
    [Trait("Tier", "integration")]
    public void Slot_statuses_from_nonmembers_beyond_the_limit_are_refused() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            for (int i = 0; i < SlotCoordinator.MaxUnlistedPeers; i++)
            {
                (await SendStatusAsync(cluster['a'], $"unlisted-{i}")).ShouldBe(PeerStatus.Ok);
            }

            (await SendStatusAsync(cluster['a'], "surplus")).ShouldBe(PeerStatus.Busy);

            // The node finds the processes unreachable, and forgets them.
            await cluster.PassAsync(5_000);
            (await SendStatusAsync(cluster['a'], "surplus")).ShouldBe(PeerStatus.Ok);
        });

    [Fact]
    public void A_status_with_too_many_owners_to_introduce_omits_the_oldest() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            Member[] owners = CreateSilentMembers(cluster, SlotStatusMessage.MaxIntroductions + 2);
            var owning = new SlotStatus(RunId: 1) { Owned = SlotSet.All };
            foreach (Member owner in owners)
            {
                await ExchangeAsync(cluster['a'], CreateMessage(owner.Name) with { Status = owning });
            }

            PeerResult reply = await ExchangeAsync(cluster['a'], CreateMessage("newcomer"));

            reply.Detail.ShouldBeOfType<SlotStatusMessage>().Introductions.ShouldBe(owners[2..], ignoreOrder: true);
        });

    [Fact]
    public void Introductions_of_nonmembers_beyond_the_limit_are_ignored() =>
        ChangingCluster.Run("b", ChangingCluster.Group(), async cluster =>
        {
            // A node follows introductions only while it knows no owner for some slot.
            cluster.Start("a", "ab", isReady: false);
            cluster.SetLinks("a", "b", InProcessLinkState.Held);
            _ = cluster['a'].JoinAsync();
            await cluster.PassAsync(1);
            Member[] introduced = CreateSilentMembers(cluster, SlotCoordinator.MaxUnlistedPeers + 10);

            foreach (Member[] chunk in introduced.Chunk(SlotStatusMessage.MaxIntroductions))
            {
                await ExchangeAsync(cluster['a'], CreateMessage("b") with { Introductions = chunk });
            }

            cluster['a'].View.States.Peers.Count(peer => peer.Member.Name != "b")
                .ShouldBe(SlotCoordinator.MaxUnlistedPeers);
        });

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void A_nonmember_owner_with_a_broken_connection_is_down_only_if_reconnects_fail(int breaks, bool isDown) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            cluster.SetAt('b', "b");
            await cluster.PassAsync(5_000);
            int requests = 0;
            cluster.Transport.BeforeDelivery = (to, request) =>
                to.Name == "a" && request.Operation is PeerOperation.ExchangeSlotStatus && ++requests <= breaks
                    ? throw new PeerException(PeerFailure.Unreachable, "The connection was closed.")
                    : default;

            await cluster.PassAsync(5_000);

            requests.ShouldBeGreaterThanOrEqualTo(breaks);
            cluster['b'].View.IsServing(key.Slot).ShouldBe(isDown);
        });

    /// <summary>Returns members that never reply, and that a node therefore tracks until a request times out.</summary>
    private static Member[] CreateSilentMembers(ChangingCluster cluster, int count)
    {
        Member[] members = [.. Enumerable.Range(0, count).Select(i => CreateMember($"unlisted-{i}"))];
        foreach (Member member in members) cluster.Transport.SetLink(member, InProcessLinkState.Silent);
        return members;
    }

    private static Member CreateMember(string name) => new(name, $"{name}:7946");

    private static SlotStatusMessage CreateMessage(string sender) =>
        new(new SlotStatus(RunId: 1), Sequence: 1, CreateMember(sender), OutageStart: 0);

    private static async Task<PeerStatus> SendStatusAsync(PinyonNode node, string sender) =>
        (await ExchangeAsync(node, CreateMessage(sender))).Status;

    private static async Task<PeerResult> ExchangeAsync(PinyonNode node, SlotStatusMessage message)
    {
        PeerRequest request = PeerRequest.CreatePing(clock: 0) with
        {
            Operation = PeerOperation.ExchangeSlotStatus,
            Items = [new PeerItem { Detail = message }],
        };
        PeerReply reply = await node.Handler.HandleAsync(request, CancellationToken.None);
        return reply.Results[0];
    }
}
