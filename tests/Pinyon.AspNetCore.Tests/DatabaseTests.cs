using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Tests the groups db1 to db15, which stand for the Redis databases.</summary>
public sealed class DatabaseTests
{
    private const string Default = PinyonNodeOptions.DefaultGroup;

    private static readonly CacheValue Value = new("value"u8.ToArray());
    private static readonly string[] Keys = [.. Enumerable.Range(0, 50).Select(i => $"key{i}")];

    [Fact]
    public void Database_ThatIsEmpty_TakesNoShareOfMemory() => Run(1, async cluster =>
    {
        PinyonNode node = cluster.Nodes[0].Node;
        long budget = node.Statistics.BudgetBytes;
        node.GroupNames.ShouldBe([Default]);
        node.FindGroup("db1").ShouldBeNull();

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
    public void Database_AfterItsFirstUserIsKilled_IsServedByReplicas() => Run(3, async cluster =>
    {
        VirtualNode first = cluster.Nodes[0];
        await FillAsync(first.GetGroup("db7"));

        cluster.Kill(first);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(5));

        await ShouldHaveAllKeysAsync(cluster.Nodes[^1].GetGroup("db7"));
    });

    [Fact]
    public void Database_OnAMemberWithoutDefault_IsStoredAndRetained() => Run(1, async cluster =>
    {
        await FillAsync(cluster.Nodes[0].GetGroup("db2"));

        VirtualNode application = await cluster.AddAsync(pinyon => pinyon.AddGroup("users", _ => { }));
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(5));

        application.GetGroup("db2").Options.ReplicaCount.ShouldBe(1);
        application.GetGroup("db2").Statistics.Entries.ShouldBe(Keys.Length);
    });

    [Fact]
    public void Database_ThroughAClient_UsesHashTags() => Run(3, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync(_ => { });
        CacheGroup database = client.GetGroup("db3");

        await FillAsync(database);

        await ShouldHaveAllKeysAsync(cluster.Nodes[0].GetGroup("db3"));
        Keys.Select(key => database.GetOwner($"{{user}}{key}").Name).Distinct().ShouldHaveSingleItem();
    });

    [Fact]
    public void FindInUse_RightAfterAWriteElsewhere_HasTheDatabase() => Run(3, async cluster =>
    {
        await cluster.Nodes[0].GetGroup("db15").SetAsync("key", Value);

        foreach (VirtualNode node in cluster.Nodes) (await node.Node.Databases.FindInUseAsync()).ShouldBe([0, 15]);
    });

    [Theory]
    [InlineData("users", 0, "must be from 1 to 15")]
    [InlineData("users", 16, "must be from 1 to 15")]
    [InlineData("default", 1, "always database 0")]
    [InlineData("db2", 1, "always database 2")]
    [InlineData("users", 3, "gives database 3 to 'db3' and 'users'; give each group its own number")]
    public void Validate_WrongDatabaseNumber_IsAnError(string name, int number, string message)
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
