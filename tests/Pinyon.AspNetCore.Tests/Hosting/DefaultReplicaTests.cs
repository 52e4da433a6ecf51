using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests which groups have a replica if nobody sets their replica count.</summary>
public sealed class DefaultReplicaTests
{
    private const string Group = "users";

    private static readonly Dictionary<string, Action<PinyonBuilder>> Kinds = new(StringComparer.Ordinal)
    {
        ["plain"] = pinyon => pinyon.AddGroup(Group),
        ["typed"] = pinyon => pinyon.AddTypedGroup<string>(Group),
        ["loader"] = pinyon => pinyon.AddGroup(Group, group => group.Loader = (_, _, _) => new(LoadResult.NotFound)),
        ["output"] = pinyon => pinyon.AddOutputCache(Group),
        ["hybrid"] = pinyon => pinyon.AddHybridCache(),
        ["none"] = pinyon => pinyon.AddGroup(Group, group => group.ReplicaCount = 0),
    };

    public static TheoryData<string, int> Counts => new()
    {
        { "plain", 1 }, { "typed", 1 }, { "loader", 0 }, { "output", 0 }, { "hybrid", 0 }, { "none", 0 },
    };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Counts))]
    public void All_members_give_a_members_group_the_default_of_its_kind(string kind, int expected) =>
        VirtualCluster.Run(nodes: 2, _ => { }, async cluster =>
            await ShouldHaveAsync(cluster, await cluster.AddAsync(Kinds[kind]), GetName(kind), expected));

    [Theory]
    [MemberData(nameof(Counts))]
    public void Servers_give_a_clients_group_the_default_of_its_kind(string kind, int expected) =>
        VirtualCluster.Run(nodes: 3, Server(_ => { }), async cluster =>
            await ShouldHaveAsync(cluster, await cluster.AddClientAsync(Kinds[kind]), GetName(kind), expected));

    [Theory]
    [InlineData(0, EvictionScope.All, 0)]
    [InlineData(2, EvictionScope.All, 2)]
    [InlineData(null, EvictionScope.None, 0)]
    public void The_flags_of_the_servers_replace_the_default_of_a_client(int? flag, EvictionScope scope, int expected)
    {
        VirtualCluster.Run(nodes: 3, Server(SetFlags), async cluster =>
            await ShouldHaveAsync(cluster, await cluster.AddClientAsync(Kinds["plain"]), Group, expected));

        void SetFlags(GroupOptions flags)
        {
            flags.EvictionScope = scope;
            if (flag is { } count) flags.ReplicaCount = count;
        }
    }

    [Fact]
    public void A_group_has_no_replica_on_any_member_while_one_member_has_its_loader() =>
        VirtualCluster.Run(nodes: 3, Kinds["plain"], async cluster =>
        {
            VirtualNode loading = await cluster.AddAsync(Kinds["loader"]);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            GetCounts(cluster, Group).ShouldBe([0, 0, 0, 0]);

            await cluster.StopAsync(loading);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(35));
            await ShouldHaveAsync(cluster, cluster.Nodes[0], Group, expected: 1);
        });

    [Fact]
    public void A_client_without_the_loader_adds_no_replica_to_another_clients_group() =>
        VirtualCluster.Run(nodes: 3, Server(_ => { }), async cluster =>
        {
            await ShouldHaveAsync(cluster, await cluster.AddClientAsync(Kinds["loader"]), Group, expected: 0);
            await ShouldHaveAsync(cluster, await cluster.AddClientAsync(Kinds["plain"]), Group, expected: 0);
        });

    [Theory]
    [InlineData(false, null, 1)]
    [InlineData(true, null, 1)]
    [InlineData(true, 0, 0)]
    [InlineData(false, 2, 2)]
    public void A_database_inherits_the_count_of_the_default_group_but_not_its_loader(
        bool hasLoader, int? count, int expected)
    {
        VirtualCluster.Run(nodes: 3, pinyon => pinyon.AddGroup("default", Configure), cluster =>
        {
            cluster.Nodes[0].Node.LocalGroups.OpenDatabase("db3")!.Options.ReplicaCount.ShouldBe(expected);
            return Task.CompletedTask;
        });

        void Configure(GroupOptions group)
        {
            if (hasLoader) group.Loader = (_, _, _) => new(LoadResult.NotFound);
            if (count is { } replicas) group.ReplicaCount = replicas;
        }
    }

    [Fact]
    public void A_single_node_with_the_default_replica_is_healthy() =>
        VirtualCluster.Run(nodes: 1, Kinds["plain"], cluster => ShouldHaveAsync(cluster, cluster.Nodes[0], Group, 1));

    private static string GetName(string kind) => kind is "hybrid" ? kind : Group;

    private static Action<PinyonBuilder> Server(Action<GroupOptions> setFlags) => pinyon =>
        pinyon.Configure(options => setFlags(options.ClientGroupDefaults = new() { Name = "default" }));

    private static IEnumerable<int> GetCounts(VirtualCluster cluster, string group) => cluster.Nodes
        .Where(node => !node.Node.Context.IsClient)
        .Select(node => node.Node.GetLocalGroup(group).Options.ReplicaCount);

    private static async Task ShouldHaveAsync(VirtualCluster cluster, VirtualNode writer, string group, int expected)
    {
        for (int i = 0; i < 50; i++) await writer.GetGroup(group).SetAsync($"{i}", new CacheValue(new byte[1]), Token);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(25));

        GetCounts(cluster, group).Distinct().ShouldBe([expected]);
        foreach (VirtualNode node in cluster.Nodes.Append(writer))
        {
            node.Node.FindProblem(HealthProblem.Groups).ShouldBeNull();
            node.Node.FindProblem(HealthProblem.MissingReplicas).ShouldBeNull();
        }
    }
}
