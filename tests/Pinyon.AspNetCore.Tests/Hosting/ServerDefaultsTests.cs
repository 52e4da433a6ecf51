using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests how the servers' defaults apply to the groups that clients declare.</summary>
public sealed class ServerDefaultsTests
{
    private const string Group = "users";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void The_entry_of_a_client_survives_a_crash_if_the_servers_have_a_replica() => Run(1, async cluster =>
    {
        VirtualNode client = await WriteAsync(cluster, pinyon => pinyon.AddGroup(Group));
        cluster.Nodes.Select(node => node.Node.FindProblem(HealthProblem.Groups)).ShouldAllBe(text => text == null);
        (await client.GetGroup(Group).ExplainAsync("key", Token)).Replicas.ShouldHaveSingleItem();

        cluster.Kill(cluster.GetOwner("key"));

        (await client.GetGroup(Group).GetAsync("key", Token)).ShouldNotBeNull();
    });

    [Fact]
    public void An_option_that_the_client_sets_wins_even_if_it_has_its_usual_value() => Run(1, async cluster =>
    {
        await WriteAsync(cluster, pinyon => pinyon.AddGroup(Group, group => group.ReplicaCount = 0));
        GetOwnerOptions(cluster).ShouldBe((0, EvictionPolicyKind.Lru));

        await WriteAsync(cluster, pinyon => pinyon.AddGroup(Group));
        GetOwnerOptions(cluster).ShouldBe((1, EvictionPolicyKind.Lru));
    });

    [Theory]
    [InlineData(0, 1)]
    [InlineData(2, 2)]
    public void Sessions_have_at_least_one_replica(int replicas, int expected) => Run(replicas, async cluster =>
    {
        await WriteAsync(cluster, pinyon => pinyon.AddDistributedCache(Group));

        GetOwnerOptions(cluster).Replicas.ShouldBe(expected);
    });

    [Fact]
    public void Replaced_servers_apply_their_new_defaults_while_no_client_runs() => Run(0, async cluster =>
    {
        await cluster.StopAsync(await WriteAsync(cluster, pinyon => pinyon.AddGroup(Group)));

        foreach (VirtualNode server in cluster.Nodes)
        {
            await cluster.AddAsync(Server(replicas: 1, EvictionPolicyKind.MidpointLru));
            await cluster.StopAsync(server);
        }

        GetOwnerOptions(cluster).ShouldBe((1, EvictionPolicyKind.MidpointLru));
    });

    [Fact]
    public void The_defaults_do_not_change_a_group_that_a_member_declares() => Run(2, async cluster =>
    {
        VirtualNode member = await cluster.AddAsync(pinyon => pinyon.AddGroup(Group));

        await member.GetGroup(Group).ClearAsync(Token);

        cluster.Nodes[0].Node.GetLocalGroup(Group).Options.ReplicaCount.ShouldBe(1);
    });

    private static void Run(int replicas, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(nodes: 3, Server(replicas, EvictionPolicyKind.Lru), test);

    private static Action<PinyonBuilder> Server(int replicas, EvictionPolicyKind eviction) => pinyon =>
        pinyon.Configure(options =>
            options.ClientGroupDefaults = new() { Name = "default", ReplicaCount = replicas, Eviction = eviction });

    private static async Task<VirtualNode> WriteAsync(VirtualCluster cluster, Action<PinyonBuilder> configure)
    {
        VirtualNode client = await cluster.AddClientAsync(configure);
        await client.GetGroup(Group).SetAsync("key", new CacheValue(new byte[1]), Token);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(25));
        return client;
    }

    private static (int Replicas, EvictionPolicyKind Eviction) GetOwnerOptions(VirtualCluster cluster)
    {
        GroupOptions options = cluster.GetOwner("key").Node.GetLocalGroup(Group).Options;
        return (options.ReplicaCount, options.Eviction);
    }
}
