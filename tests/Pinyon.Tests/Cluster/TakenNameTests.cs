using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests what a node does while discovery reports another node with its name.</summary>
public sealed class TakenNameTests
{
    private static readonly Member Namesake = new("x", "elsewhere.test:7946");

    private readonly ScriptedDiscovery _discovery = new();

    [Fact]
    public void A_serving_node_refuses_all_calls_for_as_long_as_its_name_is_taken() => Run("", async cluster =>
    {
        await cluster.StartUntilReadyAsync('x', "x");
        await cluster.SetAsync('x', "pine", "old");

        _discovery.ConflictingMember = Namesake;
        await cluster.PassAsync(120_000);

        CacheException refusal = await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('x', "pine"));
        refusal.Message.ShouldContain($"{Namesake.Address}");
        await Assert.ThrowsAsync<CacheException>(() => cluster.SetAsync('x', "pine", "new"));

        _discovery.ConflictingMember = null;
        await cluster.PassAsync(1_000);

        (await cluster.GetAsync('x', "pine")).ShouldBeNull();
    });

    [Fact]
    public void A_starting_node_founds_no_cluster_while_its_name_is_taken() => Run("", async cluster =>
    {
        _discovery.ConflictingMember = Namesake;
        cluster.Start("x", "x");

        await cluster.PassAsync(120_000);
        cluster['x'].Api.Health.JoinObstacle.ShouldNotBeNull().ShouldContain($"{Namesake.Address}");

        _discovery.ConflictingMember = null;
        await cluster.PassAsync(1_000);
        cluster['x'].Api.Health.JoinObstacle.ShouldBeNull();
    });

    [Fact]
    public void The_first_read_after_the_name_is_free_returns_the_value_of_the_cluster() => Run("ab", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("abx", 'x'));
        cluster.SetLinks("ab", "x", InProcessLinkState.Silent);
        await cluster.StartUntilReadyAsync('x', "x");
        await cluster.SetAsync('x', key, "old");
        _discovery.ConflictingMember = Namesake;
        await cluster.PassAsync(1_000);
        await cluster.SetAsync('a', key, "new");
        await cluster.PassAsync(60_000);

        cluster.SetLinks("ab", "x", InProcessLinkState.Up);
        cluster.Set("abx");
        _discovery.ConflictingMember = null;
        await cluster['x'].Views.LocalState.StartGate.Opened;

        (await cluster.GetAsync('x', key)).ShouldBe("new");
    });

    private void Run(string running, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(running, ChangingCluster.Group(replicas: 1), cluster =>
        {
            cluster.WrapMembership = _discovery.Wrap;
            return test(cluster);
        });
}
