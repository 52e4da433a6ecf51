using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

public sealed class DatabaseCommandsTests
{
    [Theory]
    [InlineData("15", false, "OK")]
    [InlineData("16", false, "-ERR DB index is out of range")]
    [InlineData("-1", false, "-ERR DB index is out of range")]
    [InlineData("one", false, "-ERR value is not an integer or out of range")]
    [InlineData("0", true, "OK")]
    [InlineData("1", true, "-ERR SELECT is not allowed in cluster mode")]
    public void Select_RepliesAsRedisAndCreatesNoGroup(string database, bool isClusterMode, string reply) =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            (await cluster.Connect(0, isClusterMode).CallAsync($"SELECT {database}")).ShouldBe(reply);

            cluster.Servers[0].Node.GroupNames.ShouldBe(["default"]);
        });

    [Fact]
    public void Select_NumberOfAConfiguredGroup_SelectsThatGroup() => RespCluster.Run(
        nodes: 1,
        async cluster =>
        {
            TestClient client = cluster.Connect();

            await client.CallAsync("SELECT 3");
            client.Session.GroupName.ShouldBe("users");
            await client.CallAsync("SELECT 4");
            client.Session.GroupName.ShouldBe("db4");
        },
        pinyon => pinyon.AddGroup("default").AddGroup("users", group => group.RedisDatabase = 3));

    [Fact]
    public void Select_WithATokenForOneGroup_RefusesOtherDatabases() => RespCluster.Run(
        nodes: 1,
        async cluster =>
        {
            TestClient client = cluster.Connect();

            string[] replies = await client.PipelineAsync("AUTH secret", "SELECT 2", "SELECT 1");

            replies.ShouldBe(["OK", "OK", "-NOPERM this user has no permissions to access database 1"]);
            client.Session.GroupName.ShouldBe("db2");
        },
        options: new RespOptions { Authenticator = new TestTokens().Add("secret", RespPermissions.Read, "db2") });
}
