using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests that the Redis commands give a token no more than docs/operate/security.md allows.</summary>
public sealed class PermissionTests
{
    private static RespOptions Options => new()
    {
        Authenticator = new TestTokens()
            .Add("read", RespPermissions.Read)
            .Add("write", RespPermissions.Write)
            .Add("admin", RespPermissions.Admin)
            .Add("app", RespPermissions.Read | RespPermissions.Write)
            .Add("operator", RespPermissions.Read | RespPermissions.Admin)
            .Add("tenant", RespPermissions.Read | RespPermissions.Write | RespPermissions.Admin, "default"),
    };

    [Fact]
    public void Only_handshake_commands_are_accepted_before_authentication() => Run(async cluster =>
    {
        TestClient client = cluster.Connect();
        IEnumerable<Command> rows = RespServerFactory.Commands.All
            .Where(row => row.Name is not ("auth" or "hello" or "quit" or "reset") && row.Subcommands.Count == 0);

        foreach (Command row in rows)
        {
            string[] name = row.Name.Split('|');
            object[] command = [.. name, .. Enumerable.Repeat("1", Math.Abs(row.Arity) - name.Length)];
            string error = row.Name is "exec" ? "-EXECABORT Transaction discarded because of: NOAUTH" : "-NOAUTH";
            (await client.CallAsync(command)).ShouldStartWith(error, Case.Sensitive, row.Name);
        }
    });

    [Theory]
    [InlineData("SLOWLOG GET", "operator", "admin", "app", "tenant")]
    [InlineData("SLOWLOG LEN", "admin", "app", "tenant")]
    [InlineData("LATENCY HISTOGRAM", "admin", "app", "tenant")]
    [InlineData("MEMORY STATS", "admin", "app", "tenant")]
    [InlineData("FLUSHALL", "write", "operator", "tenant")]
    [InlineData("COPY a b DB 1", "app", "read", "write", "tenant")]
    [InlineData("SET a 1 GET", "tenant", "read", "write")]
    [InlineData("PINYON.SET a 1 GET TAGS t", "tenant", "read", "write")]
    [InlineData("GETEX a", "tenant", "read", "write")]
    [InlineData("SPOP a", "tenant", "read", "write")]
    [InlineData("SUNIONSTORE a b", "tenant", "read", "write")]
    [InlineData("PINYON.DELTAG t", "write", "operator")]
    [InlineData("PINYON.DELPREFIX p", "write", "operator")]
    [InlineData("KEYS *", "read", "write", "admin")]
    public void A_command_needs_the_same_permissions_alone_and_in_a_transaction(
        string command, string allowed, params string[] refused) => Run(async cluster =>
    {
        foreach (string token in refused.Append(allowed))
        {
            TestClient client = await ConnectAsync(cluster, token);
            string alone = await client.CallAsync(command);
            string queued = string.Concat(await client.PipelineAsync("MULTI", command, "EXEC"));

            alone.StartsWith("-NOPERM", StringComparison.Ordinal).ShouldBe(token != allowed, token);
            queued.Contains("-NOPERM", StringComparison.Ordinal).ShouldBe(token != allowed, token);
        }
    });

    [Fact]
    public void INFO_shows_node_activity_only_to_an_administrator() => Run(async cluster =>
    {
        TestClient app = await ConnectAsync(cluster, "app");
        TestClient admin = await ConnectAsync(cluster, "admin");
        await app.PipelineAsync("SET a 1", "SELECT 1", "SET a 1");

        (await app.CallAsync("INFO all")).ShouldNotMatch("used_memory|connected_clients|keyspace_hits|cmdstat_");
        (await admin.CallAsync("INFO")).ShouldMatch("(?s)used_memory:.*db0:keys=1.*db1:keys=1");
        (await (await ConnectAsync(cluster, "tenant")).CallAsync("INFO")).ShouldMatch("db0:keys=1[^\n]*\n$");
    });

    [Fact]
    public void GET_without_write_permission_acquires_no_load_lease() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient reader = await ConnectAsync(cluster, "read");
            TestClient app = await ConnectAsync(cluster, "app");

            (await reader.CallAsync("GET a")).ShouldBe("(nil)");
            app.Send("GET a");

            (await app.IsSilentAsync()).ShouldBeFalse();
        },
        pinyon => pinyon.AddGroup("default", group => group.StampedeTimeout = TimeSpan.FromSeconds(8)),
        Options);

    [Fact]
    public void A_redirected_invalidation_hides_keys_that_the_receiver_may_not_read() => Run(async cluster =>
    {
        TestClient receiver = await ConnectAsync(cluster, "tenant");
        TestClient app = await ConnectAsync(cluster, "app");
        await receiver.CallAsync("HELLO 3");
        await app.PipelineAsync($"CLIENT TRACKING ON BCAST REDIRECT {receiver.Session.Id}", "SET open 1");
        (await receiver.ReadAsync()).ShouldBe(">[invalidate, [open]]");

        await app.PipelineAsync("SELECT 1", "SET secret 1");

        (await receiver.ReadAsync()).ShouldBe(">[invalidate, (nil)]");
    });

    private static void Run(Func<RespCluster, Task> test) => RespCluster.Run(1, test, options: Options);

    private static async Task<TestClient> ConnectAsync(RespCluster cluster, string token)
    {
        TestClient client = cluster.Connect();
        (await client.CallAsync("AUTH", token)).ShouldBe("OK");
        return client;
    }
}
