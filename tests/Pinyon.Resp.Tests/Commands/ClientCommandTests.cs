namespace Pinyon.Resp.Tests.Commands;

public sealed class ClientCommandTests
{
    [Fact]
    public void CLIENT_INFO_shows_the_name_and_library_set_in_the_handshake() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            TestClient client = cluster.Connect();

            string[] replies = await client.PipelineAsync(
                "CLIENT GETNAME", "CLIENT SETNAME web", "CLIENT SETINFO lib-name jay", "CLIENT SETINFO LIB-VER 1.2",
                "CLIENT GETNAME", "CLIENT ID", "CLIENT INFO");

            replies[..^1].ShouldBe(["(nil)", "OK", "OK", "OK", "web", ":1"]);
            replies[^1].ShouldStartWith("id=1 addr=127.0.0.1:50000 laddr=127.0.0.1:6379 fd=-1 name=web ");
            replies[^1].ShouldEndWith(" cmd=client|info user=default redir=-1 resp=2 lib-name=jay lib-ver=1.2\n");
        });

    [Theory]
    [InlineData("CLIENT SETINFO color red", "-ERR Unrecognized option 'color'")]
    [InlineData("CLIENT SETINFO lib-name é", "-ERR lib-name cannot contain spaces, newlines or special characters.")]
    [InlineData("CLIENT REPLY maybe", "-ERR syntax error")]
    [InlineData("CLIENT LIST ID x", "-ERR Invalid client ID")]
    [InlineData("CLIENT LIST TYPE x", "-ERR Unknown client type 'x'")]
    [InlineData("CLIENT KILL 10.0.0.1:1", "-ERR No such client")]
    [InlineData("CLIENT KILL ID 0", "-ERR client-id should be greater than 0")]
    [InlineData("CLIENT KILL ID 1 SKIPME", "-ERR syntax error")]
    [InlineData("CLIENT KILL ID 1", ":0")]
    public void Invalid_CLIENT_arguments_leave_the_connection_usable(string command, string expected) =>
        RespCluster.Run(nodes: 1, async cluster =>
            (await cluster.Connect().PipelineAsync(command, "PING")).ShouldBe([expected, "PONG"]));

    [Fact]
    public void CLIENT_LIST_and_KILL_select_only_connections_that_match_the_filters() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            TestClient admin = cluster.Connect();
            TestClient victim = cluster.Connect();
            TestClient other = cluster.Connect();
            await victim.PipelineAsync("MULTI", "PING");

            (await admin.CallAsync("CLIENT LIST")).Count(character => character == '\n').ShouldBe(3);
            (await admin.CallAsync("CLIENT LIST ID 2")).ShouldMatch("^id=2 .* flags=x .* multi=1 .*\n$");
            (await admin.CallAsync("CLIENT KILL TYPE normal ID 2")).ShouldBe(":1");
            await victim.WaitForCloseAsync();
            (await other.CallAsync("PING")).ShouldBe("PONG");

            (await admin.CallAsync("CLIENT KILL ID 1 SKIPME no")).ShouldBe(":1");
            await admin.WaitForCloseAsync();
        });

    [Fact]
    public void CLIENT_LIST_and_INFO_show_a_subscriber_with_tracking_enabled() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            await cluster.Connect().PipelineAsync("CLIENT TRACKING on BCAST", "SUBSCRIBE news");
            TestClient admin = cluster.Connect();

            (await admin.CallAsync("CLIENT LIST TYPE pubsub"))
                .ShouldMatch("^id=1 .* flags=PtB db=0 sub=1 psub=0 .*\n$");
            (await admin.CallAsync("INFO clients")).ShouldContain("tracking_clients:1\r\n");
            (await admin.CallAsync("INFO stats")).ShouldContain("pubsub_channels:1\r\n");
        });

    [Fact]
    public void CLIENT_REPLY_OFF_and_SKIP_drop_replies_but_still_run_the_commands() =>
        RespCluster.Run(nodes: 3, async cluster =>
        {
            TestClient client = cluster.Connect();
            string increment = $"INCR {cluster.KeyOwnedBy(1)}";
            string[] commands =
            [
                "CLIENT REPLY SKIP", increment, increment, "CLIENT REPLY OFF", "CLIENT REPLY SKIP", increment,
                increment,
                "CLIENT REPLY ON", increment,
            ];

            foreach (string command in commands) client.Send(command);

            (await client.ReadAsync()).ShouldBe(":2");
            (await client.ReadAsync()).ShouldBe("OK");
            (await client.ReadAsync()).ShouldBe(":5");
        });

    [Fact]
    public void CLIENT_REPLY_SKIP_before_UNSUBSCRIBE_drops_no_later_reply() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            TestClient client = cluster.Connect();
            client.Send("CLIENT REPLY SKIP");

            (await client.PipelineAsync("UNSUBSCRIBE", "PING")).ShouldBe(["[unsubscribe, (nil), :0]", "PONG"]);
        });
}
