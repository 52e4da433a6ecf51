using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Tests.Commands;

public sealed class TransactionCommandTests
{
    private const string Aborted = "-EXECABORT Transaction discarded because of previous errors.";
    private const string CreateAndDelete = "redis.call('set','w',1)redis.call('del','w')";

    [Fact]
    public void EXEC_returns_the_replies_of_all_kinds_of_commands_in_order() => Transcript.ExpectEverywhere("""
        MULTI => OK
        SET a x => QUEUED
        PING => QUEUED
        RENAME z a => QUEUED
        INCR b => QUEUED
        MSET b 5 c 6 d 7 => QUEUED
        INCR b => QUEUED
        RENAME b e => QUEUED
        MGET a b e => QUEUED
        DBSIZE => QUEUED
        SELECT 1 => QUEUED
        SETNX a y => QUEUED
        DEL a => QUEUED
        UNWATCH => QUEUED
        INCR a => QUEUED
        FLUSHDB => QUEUED
        EXEC => [OK, PONG, -ERR no such key, :1, OK, :6, OK, [x, (nil), 6], :4, OK, :1, :1, OK, :1, OK]
        GET a => (nil)
        """);

    [Fact]
    public void Misused_transaction_commands_return_the_same_errors_as_in_Redis() =>
        RespCluster.Run(1, cluster => cluster.Connect().ExpectAsync($"""
            EXEC => -ERR EXEC without MULTI
            DISCARD => -ERR DISCARD without MULTI
            MULTI => OK
            MULTI => -ERR MULTI calls can not be nested
            WATCH a => -ERR WATCH inside MULTI is not allowed
            EXEC => []
            MULTI => OK
            GET => -ERR wrong number of arguments for 'get' command
            SET a 1 => QUEUED
            EXEC => {Aborted}
            MULTI => OK
            SET a 1 => QUEUED
            DISCARD => OK
            GET a => (nil)
            MULTI => OK
            EXEC now => -EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command
            EXEC => -ERR EXEC without MULTI
            WATCH a => OK
            EXEC now => -EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command
            SET a 1 => OK
            MULTI => OK
            EXEC => []
            """));

    [Theory]
    [InlineData("SET w 1", "SET w 1", true)]
    [InlineData("SET w 1", "EXPIRE w 100", true)]
    [InlineData("SET w 1", "FLUSHALL", true)]
    [InlineData("SET w 1 PX 500", "PING", true)]
    [InlineData("PING", "SET w 1;DEL w", true)]
    [InlineData("PING", "SET w 1 EXAT 1", true)]
    [InlineData("PING", $"EVAL {CreateAndDelete} 1 w", true)]
    [InlineData("PING", $"EVAL {CreateAndDelete} 0", true)]
    [InlineData("PING", $"MULTI;MSET a 1 b 1 c 1;EVAL {CreateAndDelete} 1 w;EXEC", true)]
    [InlineData("PING", "MULTI;MSET a 1 b 1 c 1 w 1;DEL w;EXEC", true)]
    [InlineData("PING", "MULTI;MSET a 1 b 1 c 1;DEL w;EXEC", false)]
    [InlineData("PING", "DEL w;FLUSHALL", false)]
    [InlineData("SET w 1", "GET w;SETNX w 2;SET other 1", false)]
    public void EXEC_runs_only_if_the_watched_key_is_unchanged(string before, string meanwhile, bool isAborted) =>
        RespCluster.Run(3, async cluster =>
        {
            string[] onEveryNode = [.. Enumerable.Range(0, 3).Select(node => $"INCR {cluster.KeyOwnedBy(node)}")];
            string[][] transactions = [["PING"], ["INCR w"], ["INCR a"], onEveryNode];
            foreach (string[] commands in transactions)
            {
                TestClient client = cluster.Connect(0);
                await client.PipelineAsync("FLUSHALL", before, "WATCH w x");
                await cluster.Connect(1).PipelineAsync(meanwhile.Split(';'));
                await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

                string[] replies =
                    await client.PipelineAsync(["DBSIZE", "WATCH w", "MULTI", .. commands, "EXEC", "DBSIZE"]);

                (replies[^2] is "(nil)").ShouldBe(isAborted, commands[0]);
                if (isAborted) replies[^1].ShouldBe(replies[0]);
                (await client.PipelineAsync("MULTI", "PING", "EXEC"))[^1].ShouldBe("[PONG]");
            }
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Competing_transactions_lose_no_update_of_a_watched_key(bool isOwnerEmbedded) =>
        RespCluster.Run(3, async cluster =>
        {
            var owner = isOwnerEmbedded ? await cluster.Virtual.AddAsync() : cluster.Virtual.Nodes[2];
            string key = Enumerable.Range(0, 100).Select(n => $"n{n}").First(k => cluster.Virtual.GetOwner(k) == owner);
            string log = cluster.KeyOwnedBy(1);
            await cluster.Connect().CallAsync("SET", key, 0);

            await Task.WhenAll(Enumerable.Range(0, 6).Select(async number =>
            {
                TestClient client = cluster.Connect(number % 3);
                for (int done = 0; done < 5;)
                {
                    string value = (await client.PipelineAsync($"WATCH {key}", $"GET {key}"))[1];
                    string[] replies =
                        await client.PipelineAsync("MULTI", $"INCR {log}", $"SET {key} {value}1", "EXEC");
                    if (replies[^1] is not "(nil)") done++;
                }
            }));

            await cluster.Connect().ExpectAsync($"STRLEN {key} => :31\nGET {log} => 30");
        });

    [Fact]
    public void Concurrent_transactions_within_one_slot_never_interleave() => RespCluster.Run(3, async cluster =>
    {
        TestClient[] clients = [cluster.Connect(0), cluster.Connect(1), cluster.Connect(2)];
        await Task.WhenAll(clients.Select(async client =>
        {
            await client.CallAsync("SELECT 1");
            for (int i = 0; i < 20; i++)
            {
                string[] replies = await client.PipelineAsync("MULTI", "INCR {t}a", "PING", "INCR {t}b", "EXEC");
                string[] counts = replies[^1].Trim('[', ']').Split(", ");
                counts[2].ShouldBe(counts[0]);
            }
        }));
    });

    [Fact]
    public void EXEC_runs_on_the_fallback_node_while_the_owner_is_down() => RespCluster.Run(3, async cluster =>
    {
        string up = cluster.KeyOwnedBy(1);
        string down = cluster.KeyOwnedBy(2);
        cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);
        TestClient client = cluster.Connect();

        (await client.PipelineAsync("MULTI", $"SET {down} 1", $"SET {up} 1", "EXEC"))[^1].ShouldBe("[OK, OK]");
        (await client.PipelineAsync("MULTI", $"INCR {up}", $"INCR {down}", "EXEC"))[^1].ShouldBe("[:2, :2]");
        (await client.PipelineAsync($"WATCH {down}", "MULTI", $"INCR {down}", "EXEC"))[^1].ShouldBe("[:3]");
    });

    [Fact]
    public void EXEC_writes_nothing_if_one_of_its_keys_cannot_be_written() => RespCluster.Run(3, async cluster =>
    {
        string up = cluster.KeyOwnedBy(1);
        string cut = await cluster.CutOffKeyAsync();

        string[] replies = await cluster.Connect().PipelineAsync("MULTI", $"INCR {up}", $"INCR {cut}", "EXEC");

        replies[^1].ShouldStartWith("-TRYAGAIN");
        await cluster.Connect().ExpectAsync($"GET {up} => (nil)");
    });

    [Fact]
    public void EXEC_checks_permissions_again_after_a_queued_AUTH() => RespCluster.Run(
        1,
        cluster => cluster.Connect().ExpectAsync("""
            AUTH writer => OK
            MULTI => OK
            AUTH reader => QUEUED
            SET a 1 => QUEUED
            EXEC => [OK, -NOPERM…
            """),
        options: new RespOptions
        {
            Authenticator = new TestTokens().Add("writer", RespPermissions.Write).Add("reader", RespPermissions.Read),
        });

    [Fact]
    public void CLIENT_REPLY_is_refused_inside_a_transaction() =>
        RespCluster.Run(1, cluster => cluster.Connect().ExpectAsync($"""
            MULTI => OK
            CLIENT REPLY SKIP => -ERR Command not allowed inside a transaction
            EXEC => {Aborted}
            """));

    [Fact]
    public void EXEC_applies_none_of_its_writes_if_the_connection_closes_midway() => RespCluster.Run(2, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        TestClient client = cluster.Connect();
        await client.PipelineAsync("MULTI", $"INCR {key}", "DBSIZE", $"INCR {key}");
        cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(10));
        client.Send("EXEC");
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(5));

        client.Session.Close();

        await client.WaitForCloseAsync();
        (await cluster.Connect().CallAsync("GET", key)).ShouldBe("(nil)");
    });

    [Fact]
    public void A_transaction_that_exceeds_its_limits_aborts_and_frees_its_memory() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            object[] keys = [.. Enumerable.Range(0, 3_000).Select(number => $"k{number}")];
            await client.CallAsync("MULTI");
            (await client.CallAsync(["DEL", .. keys])).ShouldBe("QUEUED");
            (await client.CallAsync(["DEL", .. keys])).ShouldStartWith("-ERR a transaction can have at most");
            await client.ExpectAsync($"EXEC => {Aborted}\nMULTI => OK");

            (await client.CallAsync("SET", "a", new byte[3 << 20])).ShouldBe("QUEUED");
            (await client.CallAsync("SET", "b", new byte[3 << 20])).ShouldStartWith("-ERR a transaction and its");
            await client.ExpectAsync($"EXEC => {Aborted}\nDBSIZE => :0");
            cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        },
        options: new RespOptions { MaxCommandBytes = 4 << 20 });

    [Fact]
    public void Watching_too_many_keys_fails_and_aborts_the_next_EXEC() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        object[] keys = [.. Enumerable.Range(0, MultiState.MaxWatchedKeys).Select(number => $"k{number}")];
        (await client.CallAsync(["WATCH", .. keys])).ShouldBe("OK");
        await client.ExpectAsync("""
            WATCH k0 => OK
            WATCH another => -ERR a connection can watch at most 10000 keys
            MULTI => OK
            SET a 1 => QUEUED
            EXEC => (nil)
            """);
    });
}
