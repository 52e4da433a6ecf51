using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Tests the groups db1 to db15, which stand for the Redis databases.</summary>
public sealed class DatabaseTests
{
    private const string Default = PinyonNodeOptions.DefaultGroup;

    private static readonly CacheValue Value = new("value"u8.ToArray());
    private static readonly string[] Keys = [.. Enumerable.Range(0, 50).Select(i => $"key{i}")];

    [Fact]
    public void An_empty_database_takes_no_share_of_the_memory() => Run(1, async cluster =>
    {
        PinyonNode node = cluster.Nodes[0].Node;
        long budget = node.Statistics.BudgetBytes;
        node.Api.Groups.Names.ShouldBe([Default]);
        node.Api.Groups.Find("db1").ShouldBeNull();

        CacheGroup database = node.GetGroup("db1");
        (await database.GetAsync("key")).ShouldBeNull();
        await database.RemoveAsync("key");
        GetDefaultShare().ShouldBe(budget);

        await database.SetAsync("key", Value);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));
        GetDefaultShare().ShouldBe(budget / 2);

        await database.ClearAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));
        GetDefaultShare().ShouldBe(budget);

        long GetDefaultShare() => node.GetGroup(Default).Statistics.BudgetBytes;
    });

    [Fact]
    public void Replicas_serve_a_database_after_the_node_that_created_it_is_killed() => Run(3, async cluster =>
    {
        VirtualNode first = cluster.Nodes[0];
        await FillAsync(first.GetGroup("db7"));

        cluster.Kill(first);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(5));

        await ShouldHaveAllKeysAsync(cluster.Nodes[^1].GetGroup("db7"));
    });

    [Fact]
    public void A_member_without_a_default_group_stores_and_retains_a_database() => Run(1, async cluster =>
    {
        await FillAsync(cluster.Nodes[0].GetGroup("db2"));

        VirtualNode application = await cluster.AddAsync(pinyon => pinyon.AddGroup("users", _ => { }));
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(5));

        application.GetGroup("db2").Api.Options.ReplicaCount.ShouldBe(1);
        application.GetGroup("db2").Statistics.Entries.ShouldBe(Keys.Length);
    });

    [Fact]
    public void A_database_accessed_through_a_client_uses_hash_tags() => Run(3, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync(_ => { });
        CacheGroup database = client.GetGroup("db3");

        await FillAsync(database);

        await ShouldHaveAllKeysAsync(cluster.Nodes[0].GetGroup("db3"));
        Keys.Select(key => database.GetOwner($"{{user}}{key}").Name).Distinct().ShouldHaveSingleItem();
    });

    [Fact]
    public void Every_node_lists_a_database_as_in_use_right_after_its_first_write() => Run(3, async cluster =>
    {
        await cluster.Nodes[0].GetGroup("db15").SetAsync("key", Value);

        foreach (VirtualNode node in cluster.Nodes) (await node.Node.Api.Databases.FindInUseAsync()).ShouldBe([0, 15]);
    });

    [Theory]
    [InlineData("users", 0, "must be from 1 to 15")]
    [InlineData("users", 16, "must be from 1 to 15")]
    [InlineData("default", 1, "always database 0")]
    [InlineData("db2", 1, "always database 2")]
    [InlineData("users", 3, "gives database 3 to 'db3' and 'users'; give each group its own number")]
    public void An_invalid_database_number_fails_validation(string name, int number, string message)
    {
        var options = new PinyonNodeOptions
        {
            Name = "node",
            Groups = [new GroupOptions { Name = "db3" }, new GroupOptions { Name = name, RedisDatabase = number }],
        };

        options.Validate().ShouldHaveSingleItem().ShouldContain(message);
    }

    private static void Run(int nodes, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(nodes, pinyon => pinyon.AddGroup(Default, group => group.ReplicaCount = 1), test);

    private static async Task FillAsync(CacheGroup group)
    {
        foreach (string key in Keys) await group.SetAsync(key, Value);
    }

    private static async Task ShouldHaveAllKeysAsync(CacheGroup group)
    {
        foreach (string key in Keys) (await group.GetAsync(key)).ShouldNotBeNull(key);
    }
}
