using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

public sealed class ConnectionCommandTests
{
    private const string WrongPassword = "-WRONGPASS invalid username-password pair or user is disabled.";
    private const string NoAuth = "-NOAUTH Authentication required.";

    [Theory]
    [InlineData("PING hi", "hi")]
    [InlineData("PING a b", "-ERR wrong number of arguments for 'ping' command")]
    [InlineData("HELLO 3", "{server: redis, version: 7.4.0, proto: :3, id: :1, mode: standalone, role: master, ")]
    [InlineData("HELLO", "[server, redis, version, 7.4.0, proto, :2, ")]
    [InlineData("HELLO 4", "-NOPROTO unsupported protocol version")]
    [InlineData("HELLO x", "-ERR Protocol version is not an integer or out of range")]
    [InlineData("HELLO 3 AUTH x", "-ERR Syntax error in HELLO option 'AUTH'")]
    [InlineData("HELLO 3 SETNAME a\nb", "-ERR Client names cannot contain spaces")]
    [InlineData("AUTH secret", "-ERR AUTH <password> called without any password configured")]
    [InlineData("AUTH default secret", "OK")]
    [InlineData("AUTH a b c", "-ERR syntax error")]
    public void Connection_commands_reply_as_Redis_does_when_no_tokens_are_configured(
        string command, string expected) =>
        RespCluster.Run(1, async cluster => (await cluster.Connect().CallAsync(command)).ShouldStartWith(expected));

    [Fact]
    public void Pipelined_commands_after_QUIT_are_not_executed() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.SendRaw("QUIT\r\nPING\r\n");

        (await client.ReadAsync()).ShouldBe("OK");

        await Assert.ThrowsAsync<IOException>(client.ReadAsync);
    });

    [Fact]
    public void A_RESP2_subscriber_can_run_PING_and_RESET_but_not_regular_commands() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            client.Session.IsSubscribed = true;

            (await client.CallAsync("ECHO x")).ShouldStartWith("-ERR Can't execute 'echo': only");
            (await client.PipelineAsync("PING", "RESET", "ECHO x")).ShouldBe(["[pong, ]", "RESET", "x"]);
        });

    [Fact]
    public void Authentication_is_required_on_a_new_connection_and_again_after_RESET() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();

            (await client.PipelineAsync("PING", "AUTH wrong", "HELLO 3 AUTH app wrong"))
                .ShouldBe([NoAuth, WrongPassword, WrongPassword]);
            (await client.CallAsync("HELLO 3")).ShouldStartWith("-NOAUTH HELLO must be called");
            (await client.CallAsync("HELLO 3 AUTH app secret SETNAME web")).ShouldStartWith("{server: redis");
            (client.Session.User, client.Session.Name).ShouldBe(("app", "web"));
            (await client.PipelineAsync("AUTH wrong", "PING", "RESET", "PING"))
                .ShouldBe([WrongPassword, "PONG", "RESET", NoAuth]);
        }, options: new RespOptions { Authenticator = new TestTokens().Add("secret", RespPermissions.Read) });

    [Fact]
    public void Changing_or_revoking_a_token_affects_open_connections()
    {
        var tokens = new TestTokens().Add("secret", RespPermissions.Read, "default");
        var read = new SessionCommand("read", 1, CommandFlags.ReadOnly, "Reads.", (_, _, _) => { });
        var admin = new SessionCommand("admin", 1, CommandFlags.Admin, "Inspects.", (_, _, _) => { });
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("AUTH secret");
            client.Session.FindAccessError(read, default).ShouldBeNull();

            tokens.Add("secret", RespPermissions.Admin, "default");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

            client.Session.FindAccessError(read, default).ShouldEndWith("needs 'read' for the cache group 'default'");
            client.Session.FindAccessError(admin, default).ShouldEndWith("needs 'admin' for the whole node");
            tokens.Remove("secret");
            (await client.ReadAsync()).ShouldEndWith("this connection because its token was revoked");
            await client.WaitForCloseAsync();
        }, options: new RespOptions { Authenticator = tokens });
    }
}
