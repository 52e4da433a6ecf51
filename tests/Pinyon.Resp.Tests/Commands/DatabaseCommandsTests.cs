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
    public void SELECT_replies_as_Redis_does_and_creates_no_group(string database, bool isClusterMode, string reply) =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            (await cluster.Connect(0, isClusterMode).CallAsync($"SELECT {database}")).ShouldBe(reply);

            cluster.Servers[0].Node.Api.Groups.Names.ShouldBe(["default"]);
        });

    [Fact]
    public void SELECT_switches_to_the_group_configured_for_the_database_number() => RespCluster.Run(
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
    public void A_single_group_token_cannot_SELECT_other_databases() => RespCluster.Run(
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
