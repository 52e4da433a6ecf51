using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Replication;

/// <summary>Six nodes with one replica, on three hosts: a and b, c and d, e and f.</summary>
public sealed class ZoneTests
{
    private const string All = "abcdef";

    private static readonly string[] Hosts = ["ab", "cd", "ef"];

    private static readonly CacheKey[] Keys = [.. Enumerable.Range(0, 300).Select(i => new CacheKey($"key-{i}"))];

    [Theory]
    [InlineData("abcd")]
    [InlineData("abcdf", "abcd")]
    public void A_host_failure_loses_no_key_before_or_after_its_nodes_are_removed(params string[] lists) =>
        Run(async cluster =>
        {
            foreach (char name in "ef") await cluster.StopAsync(name);
            await ShouldHaveAsync(cluster, "old");
            await WriteAsync(cluster, "new");

            foreach (string list in lists)
            {
                await cluster.ChangeAsync(list);
                await ShouldHaveAsync(cluster, "new");
                await cluster.PassAsync(5_000);
            }

            await ShouldSurviveTheLossOfAsync(cluster, "cd", "new");
        });

    [Fact]
    public void Removing_a_node_before_its_failure_is_noticed_loses_no_key() => Run(async cluster =>
    {
        await cluster.StopAsync('f');

        await cluster.ChangeAsync("abcde");

        await ShouldHaveAsync(cluster, "old");
        await ShouldSurviveTheLossOfAsync(cluster, "cd", "old");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_next_owner_that_sees_a_node_removal_first_waits_for_the_replicas(bool refuses) => Run(async cluster =>
    {
        await cluster.StopAsync('f');
        if (!refuses) cluster.SetLinks("f", "abcde", InProcessLinkState.Silent);

        cluster.SetAt('e', "abcde");
        await cluster.PassAsync(4_000);

        await ShouldHaveAsync(cluster, "old", through: 'e');
        await WriteAsync(cluster, "new", through: 'e');
        await ShouldHaveAsync(cluster, "new");
        await cluster.ChangeAsync("abcde");
        await ShouldHaveAsync(cluster, "new");
        await ShouldSurviveTheLossOfAsync(cluster, "cd", "new");
    });

    [Fact]
    public void A_next_owner_that_sees_a_node_removal_last_redirects_to_the_replicas() => Run(async cluster =>
    {
        await cluster.StopAsync('f');
        foreach (char name in "abcd") cluster.SetAt(name, "abcde");

        for (int second = 0; second < 4; second++)
        {
            await WriteAsync(cluster, $"{second}");
            await cluster.PassAsync(1_100);
            await ShouldHaveAsync(cluster, $"{second}", through: 'c');
        }

        await cluster.ChangeAsync("abcde");
        await ShouldSurviveTheLossOfAsync(cluster, "cd", "3");
    });

    [Fact]
    public void A_killed_node_that_restarts_on_another_host_recovers_its_keys() => Run(async cluster =>
    {
        await cluster.StopAsync('f');
        await WriteAsync(cluster, "new");

        cluster.SetZone("f", "cd");
        await RestartAsync(cluster, 'f');

        await ShouldSurviveTheLossOfAsync(cluster, "cdf", "new");
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public void Rolling_out_zones_one_node_at_a_time_loses_no_write(bool removesStoppedNodes) =>
        ChangingCluster.Run(All, ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (char name in All) await cluster[name].JoinAsync();
            foreach (char name in All)
            {
                char other = name is 'a' ? 'b' : 'a';
                await WriteAsync(cluster, $"before {name}", other);
                await cluster[name].LeaveAsync();
                await cluster.StopAsync(name);
                if (removesStoppedNodes) await cluster.ChangeAsync(string.Concat(All.Except([name])));
                await ShouldHaveAsync(cluster, $"before {name}", other);
                await WriteAsync(cluster, $"{name}", other);

                cluster.SetZone($"{name}", Hosts.Single(host => host.Contains(name, StringComparison.Ordinal)));
                await RestartAsync(cluster, name);
                await ShouldHaveAsync(cluster, $"{name}");
                await cluster.PassAsync(5_000);
            }

            await ShouldSurviveTheLossOfAsync(cluster, "ef", "f");
        });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(All, ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (char name in All) await cluster[name].JoinAsync();
            await WriteAsync(cluster, "old");
            foreach (string host in Hosts) cluster.SetZone(host, host);
            await cluster.ChangeAsync(All);
            await cluster.PassAsync(5_000);
            await test(cluster);
        });

    private static async Task RestartAsync(ChangingCluster cluster, char name)
    {
        cluster.RenewRunId(name);
        cluster.Start($"{name}", All);
        await cluster.ChangeAsync(All);
        await cluster[name].JoinAsync();
    }

    private static async Task WriteAsync(ChangingCluster cluster, string value, char through = 'a')
    {
        foreach (CacheKey key in Keys) await cluster.SetAsync(through, key, value);
    }

    private static async Task ShouldHaveAsync(ChangingCluster cluster, string value, char through = 'a')
    {
        foreach (CacheKey key in Keys) (await cluster.GetAsync(through, key)).ShouldBe(value, $"{key}");
    }

    private static async Task ShouldSurviveTheLossOfAsync(ChangingCluster cluster, string host, string value)
    {
        await cluster.PassAsync(10_000);
        await ShouldHaveAsync(cluster, value);
        foreach (char name in host) await cluster.StopAsync(name);
        await ShouldHaveAsync(cluster, value);
    }
}
