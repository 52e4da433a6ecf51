using Pinyon.Messages;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Migration;

/// <summary>Tests the moment in which a lost owner becomes reachable again.</summary>
public sealed class ReturningOwnerTests
{
    private static CacheKey Key { get; } = ChangingCluster.KeyOf(("ab", 'b'));

    [Fact]
    public void A_fallback_node_keeps_a_write_that_the_leaving_owner_migrates_straight_back() => Run(async cluster =>
    {
        await cluster.SetAsync('a', Key, "instead");
        cluster.Transport.BeforeDelivery = async (_, request) =>
            await cluster.PassAsync(ChangingCluster.IsTransfer(request) ? 400 : 0);
        cluster.Transport.BeforeReply = async (to, request) =>
        {
            if (to.Name is not "b" || request.Operation is not PeerOperation.Replicate) return;
            _ = cluster['b'].LeaveAsync(CancellationToken.None);
            await cluster.PassAsync(200);
        };

        await HealAsync(cluster);

        (await cluster.GetAsync('a', Key)).ShouldBe("instead");
    });

    [Fact]
    public void A_clear_issued_while_the_link_is_reopening_reaches_the_owner() => Run(async cluster =>
    {
        cluster.Transport.BeforeReply = async (_, _) =>
        {
            cluster.Transport.BeforeReply = null;
            await cluster.On('a').ClearAsync(CancellationToken.None);
        };

        await HealAsync(cluster);

        (await cluster.GetAsync('b', Key)).ShouldBeNull();
    });

    private static Task HealAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "b", InProcessLinkState.Up);
        return cluster.PassAsync(5_000);
    }

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', Key, "old");
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            await cluster['a'].PingAsync("b", CancellationToken.None);
            await test(cluster);
        });
}
