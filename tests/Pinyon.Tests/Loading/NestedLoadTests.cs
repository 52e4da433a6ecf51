using Pinyon.Testing;

namespace Pinyon.Tests.Loading;

/// <summary>The limits and the statistics of loaders that read their own group.</summary>
public sealed class NestedLoadTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private int _loads;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public void An_endless_recursion_ends_even_if_it_outlasts_its_first_load(bool inClient) => Run(
        inClient,
        async (cluster, group, key) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(50));
            await group.GetAsync($"{int.Parse(key) + 1}");
        },
        async (cluster, group) =>
        {
            await Assert.ThrowsAsync<CacheException>(() => group.GetAsync("0", Cancellation).AsTask());
            await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));

            _loads.ShouldBe(256);
        });

    [Fact]
    public void A_read_that_waits_for_its_loaders_permit_counts_once_and_as_no_error() => Run(
        inClient: false,
        (cluster, group, key) => key is "whole"
            ? group.GetManyAsync(GroupCluster.CreateKeys(100)).AsTask()
            : cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10)),
        async (cluster, group) =>
        {
            await group.GetAsync("whole");

            GroupStatistics[] all = [.. cluster.Nodes.Select(node => node.GetGroup("loaded").Statistics)];
            (_loads, all.Sum(each => each.Loads), all.Sum(each => each.PeerErrors)).ShouldBe((101, 101, 0));
        });

    [Fact]
    public void One_hanging_key_fails_no_other_key_of_a_clients_batch() => Run(
        inClient: true,
        (cluster, _, key) => cluster.AdvanceAsync(TimeSpan.FromMilliseconds(key is "key-3" ? 60_000 : 500)),
        async (_, group) =>
        {
            IReadOnlyList<BatchGetResult> results = await group.GetManyAsync(GroupCluster.CreateKeys(100));

            results.Where(each => each.Error is not null).ShouldHaveSingleItem().Key.ShouldBe("key-3");
        });

    private void Run(
        bool inClient, Func<VirtualCluster, CacheGroup, string, Task> load, Func<VirtualCluster, CacheGroup, Task> test)
    {
        VirtualCluster running = null!;
        VirtualCluster.Run(nodes: 3, !inClient ? AddGroup : _ => { }, async cluster =>
        {
            running = cluster;
            VirtualNode node = inClient ? await cluster.AddClientAsync(AddGroup) : cluster.Nodes[0];
            await test(cluster, node.GetGroup("loaded"));
        });

        void AddGroup(PinyonBuilder pinyon) => pinyon.AddGroup("loaded", group =>
        {
            group.MaxConcurrentLoads = 4;
            group.Loader = async (key, _, _) =>
            {
                _loads++;
                VirtualNode node = inClient ? running.Nodes[^1] : running.GetOwner(key, "loaded");
                await load(running, node.GetGroup("loaded"), key.ToString());
                return ScriptedLoader.Text("nut");
            };
        });
    }
}
