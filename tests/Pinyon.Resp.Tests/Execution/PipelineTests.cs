using Pinyon.Resp.Scripting.Lua;
using Pinyon.Testing;
using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests the order, the round trips and the failures of pipelined commands on several nodes.</summary>
public sealed class PipelineTests
{
    public enum Change
    {
        None,
        Kill,
        Freeze,
        Stop,
        Add,
    }

    [Fact]
    public void A_long_pipeline_is_batched_into_few_round_trips_between_nodes() => Run(_ => { }, async cluster =>
    {
        (string[] replies, int roundTrips) =
            await cluster.CountRoundTripsAsync([.. CreateKeys(1000).Select(key => $"SET {key} v")]);

        replies.ShouldAllBe(reply => reply == "OK");
        roundTrips.ShouldBeInRange(6, 8, "a pipeline takes 128 remote keys, or what one socket read has");
    });

    [Fact]
    public void A_pipeline_of_replicated_writes_takes_only_one_round_trip() => Run(
        options => options.ReplicaCount = 1,
        async cluster =>
        {
            string[] keys = CreateKeys(30);

            (_, int roundTrips) = await cluster.CountRoundTripsAsync(
                [.. keys.SelectMany(key => new[] { $"SET a{key} v", $"INCR b{key}", $"DECR c{key}", $"GET d{key}" })]);

            roundTrips.ShouldBe(1);
        });

    [Theory]
    [InlineData("SET k 1|SET k 2|SET k 3|GET k", "OK|OK|OK|3", 2)]
    [InlineData("INCR k|EXPIRE k 100|INCRBY k x|INCR k", ":1|:1|-ERR value is not an integer or out of range|:2", 1)]
    [InlineData("GET k|SET k 1|GET k|DEL k|GET k", "(nil)|OK|1|:1|(nil)", 4)]
    [InlineData("SET k 1 NX|SET k 2 NX|APPEND k 3|STRLEN k|GET k", "OK|(nil)|:2|:2|13", 2)]
    public void A_pipeline_on_one_key_runs_in_order_with_few_round_trips(
        string commands, string expected, int roundTrips) =>
        Run(_ => { }, async cluster =>
        {
            string key = cluster.KeyOwnedBy(1);

            (string[] Replies, int RoundTrips) result =
                await cluster.CountRoundTripsAsync(commands.Replace(" k", $" {key}").Split('|'));

            result.Replies.ShouldBe(expected.Split('|'));
            result.RoundTrips.ShouldBe(roundTrips);
        });

    [Theory]
    [InlineData("GETEX @ EX 100", "@")]
    [InlineData("SET @ new GET", "@")]
    [InlineData("EVAL return(redis.call('getdel',KEYS[1])) 1 @", "@")]
    [InlineData("EVAL_RO return(redis.call('get',KEYS[1])) 1 @", "@")]
    [InlineData("MULTI|GET @|EXPIRE @ 100|EXEC", "OK|QUEUED|QUEUED|[@, :1]")]
    public void A_hundred_pipelined_single_key_calls_take_at_most_two_round_trips(string call, string reply) =>
        Run(_ => { }, async cluster =>
        {
            string[] keys = CreateKeys(100);
            await cluster.Connect().PipelineAsync([.. keys.Select(key => $"SET {key} {key}")]);

            (string[] replies, int roundTrips) = await cluster.CountRoundTripsAsync(Repeat(call, keys));

            replies.ShouldBe(Repeat(reply, keys));
            roundTrips.ShouldBeInRange(1, 2, "the first call of a script compiles it, and runs alone");
        });

    [Theory]
    [InlineData("GETDEL @", "@", 20_000)]
    [InlineData("GETDEL @", "@", 70_000)]
    [InlineData("EVAL return(redis.call('getdel',KEYS[1])) 1 @", "@", 20_000)]
    [InlineData("MULTI|GET @|DEL @|EXEC", "OK|QUEUED|QUEUED|[@, :1]", 20_000)]
    [InlineData("MULTI|GET @|DEL @|EXEC", "OK|QUEUED|QUEUED|[@, :1]", 70_000)]
    public void Pipelined_writes_lose_no_value_when_their_replies_exceed_the_memory_limit(
        string call, string reply, int length) =>
        Run(_ => { }, async cluster =>
        {
            TestClient client = cluster.Connect();
            string[] keys = CreateKeys(40);
            string[] values = [.. keys.Select(key => key.PadRight(length, 'x'))];
            foreach ((string key, string value) in keys.Zip(values)) await client.CallAsync("SET", key, value);

            string[] replies = await client.PipelineAsync(Repeat(call, keys));

            replies.SequenceEqual(Repeat(reply, values)).ShouldBeTrue();
            (await client.CallAsync("DBSIZE")).ShouldBe(":0");
        });

    [Fact]
    public void Pipelined_scripts_stay_in_order_when_some_use_undeclared_keys() => Run(_ => { }, async cluster =>
    {
        const string Script = "if(ARGV[1]=='b')then;redis.call('incr','undeclared')end;"
            + "return(redis.call('append',KEYS[1],ARGV[1]))";
        string key = cluster.KeyOwnedBy(1);

        string[] replies = await cluster.Connect().PipelineAsync(
            [.. "aabcbd".Select(letter => $"EVAL {Script} 1 {key} {letter}"), "GET undeclared", $"GET {key}"]);

        replies.ShouldBe([":1", ":2", ":3", ":4", ":5", ":6", "2", "aabcbd"]);
    });

    [Theory]
    [InlineData("EVAL return(redis.call('incr',KEYS[1])) 1 rate@|GET page@|EXPIRE session@ 60")]
    [InlineData("GET a@|SET b@ 1|DEL c@")]
    public void A_mix_on_distinct_keys_takes_a_constant_number_of_round_trips(string commands) =>
        Run(_ => { }, async cluster =>
        {
            await cluster.Connect().PipelineAsync(Repeat(commands, CreateKeys(2 * Script.MinObservedRuns)));

            (string[] replies, int roundTrips) = await cluster.CountRoundTripsAsync(Repeat(commands, CreateKeys(40)));

            replies.ShouldAllBe(reply => !reply.StartsWith('-'));
            roundTrips.ShouldBeLessThanOrEqualTo(3);
        });

    [Fact]
    public void A_script_that_first_uses_an_undeclared_key_after_being_overtaken_writes_nothing() =>
        Run(_ => { }, async cluster =>
        {
            string call = $"EVAL return(redis.call('incr',ARGV[1]or(KEYS[1]))) 1 {cluster.KeyOwnedBy(1)}";
            string[] pipeline = [$"{call} undeclared", "GET undeclared"];
            TestClient client = cluster.Connect();
            for (int i = 0; i < Script.MinObservedRuns; i++) await client.CallAsync(call);

            string[] first = await client.PipelineAsync(pipeline);
            string[] second = await client.PipelineAsync(pipeline);

            first[0].ShouldStartWith("-TRYAGAIN");
            first[1].ShouldBe("(nil)");
            second.ShouldBe([":1", "1"]);
        });

    [Fact]
    public void Pipelined_scripts_hold_no_value_memory_while_waiting_for_a_lock() =>
        Run(_ => { }, async cluster =>
        {
            string call = $"EVAL return#redis.call('get',KEYS[1]) 1 {cluster.KeyOwnedBy(1)}";
            TestClient client = cluster.Connect();
            await client.CallAsync("SET", cluster.KeyOwnedBy(1), CreateBytes(200_000));
            await client.CallAsync(call);
            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(5));
            List<bool> isReserved = [];

            Task<string[]> replies = client.PipelineAsync(call, call);
            while (!replies.IsCompleted)
            {
                isReserved.Add(cluster.Servers[0].ValueMemory.UsedBytes > 0);
                await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(1));
            }

            (await replies).ShouldBe([":200000", ":200000"]);
            isReserved.Zip(isReserved.Skip(1)).Count(change => change is (false, true)).ShouldBe(2);
        });

    [Fact]
    public void Pipelined_transactions_of_different_kinds_run_and_reply_in_order() => Run(_ => { }, async cluster =>
    {
        const string Commands = "MULTI|INCR @|EXEC|MULTI|INCR @|INCR other|EXEC|MULTI|INCR @|EXEC|MULTI|INCR @|GET|EXEC"
            + "|MULTI|INCR @|EXEC|MULTI|MULTI|INCR @|DISCARD|MULTI|INCR @|EXEC|EXEC|GET @";

        string[] replies = await cluster.Connect().PipelineAsync(Repeat(Commands, [cluster.KeyOwnedBy(1)]));

        replies.Where(reply => reply is not ("OK" or "QUEUED")).Select(reply => reply.Split(' ')[0])
            .ShouldBe(["[:1]", "[:2,", "[:3]", "-ERR", "-EXECABORT", "[:4]", "-ERR", "[:5]", "-ERR", "5"]);
    });

    [Fact]
    public void A_pipeline_with_errors_and_keyless_commands_replies_in_order() => Run(_ => { }, async cluster =>
    {
        string remote = cluster.KeyOwnedBy(1);
        string local = cluster.KeyOwnedBy(0);

        string[] replies = await cluster.Connect().PipelineAsync(
            $"SET {remote} a", $"SET {local} b", "ECHO c", $"GET {remote}", "GET", $"RENAME {remote} {local}",
            $"GET {local}", $"GET {new string('k', 70_000)}", $"MSET {remote}  {local}", $"EXISTS {remote}");

        replies.Select(reply => reply.Split(' ')[0])
            .ShouldBe(["OK", "OK", "c", "a", "-ERR", "OK", "a", "-ERR", "-ERR", ":0"]);
    });

    [Theory]
    [InlineData(Change.None)]
    [InlineData(Change.Kill)]
    [InlineData(Change.Freeze)]
    [InlineData(Change.Stop)]
    [InlineData(Change.Add)]
    [Trait("Tier", "integration")]
    public void Pipelines_read_their_own_writes_without_errors_while_members_change(Change change) => Run(
        options =>
        {
            options.ReplicaCount = 1;
            options.NearCacheMinReadsPerSecond = 0;
        },
        async cluster =>
        {
            TestClient client = cluster.Connect();
            var random = new Random((int)change);
            Dictionary<string, string> model = [];
            VirtualNode[] nodes = [.. cluster.Virtual.Nodes];
            foreach (VirtualNode node in nodes) cluster.Virtual.Delay(node, TimeSpan.FromMilliseconds(5));
            Task changing = ChangeSoonAsync(cluster, nodes[2], change);

            for (int round = 0; round < 100 || !changing.IsCompleted; round++)
            {
                (string Command, string? Reply)[] steps = [.. Enumerable.Range(0, 20).Select(_ => Next(random, model))];
                string[] replies = await client.PipelineAsync([.. steps.Select(step => step.Command)]);

                replies.ShouldAllBe(reply => !reply.StartsWith('-'));
                replies.ShouldBe(steps.Select((step, i) => step.Reply ?? replies[i]));
            }

            await changing;
        });

    [Theory]
    [InlineData(GroupPlacement.Sharded, "SET k longer")]
    [InlineData(GroupPlacement.Sharded, "APPEND k er")]
    [InlineData(GroupPlacement.SingleOwner, "SET k longer")]
    [InlineData(GroupPlacement.SingleOwner, "APPEND k er")]
    public void A_read_before_a_write_of_its_key_survives_a_frozen_owner(GroupPlacement placement, string write) => Run(
        options =>
        {
            options.Placement = placement;
            options.ReplicaCount = 1;
        },
        async cluster =>
        {
            VirtualNode owner = cluster.Virtual.Nodes.Single(node => node.GetGroup().GetOwner("k").Name == node.Name);
            TestClient client = cluster.Connect(cluster.Virtual.Nodes.First(node => node != owner));
            await client.CallAsync("SET", "k", "long");
            cluster.Virtual.Freeze(owner);

            string[] replies = await client.PipelineAsync("STRLEN k", write);

            replies[0].ShouldBe(":4");
        });

    [Fact]
    public void Updates_run_in_order_on_the_fallback_node_while_the_owner_is_down() => Run(_ => { }, async cluster =>
    {
        string key = cluster.KeyOwnedBy(2);
        string other = cluster.KeyOwnedBy(1);
        TestClient client = cluster.Connect();
        cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);

        string[] replies = await client.PipelineAsync(
            $"MSETNX {key} 1 {other} 1", $"INCR {key}", $"EXPIRE {key} 60", $"SET {key} 0 NX", $"APPEND {key} 0",
            $"RENAME {key} {other}", $"GET {other}");

        replies.ShouldBe([":1", ":2", ":1", "(nil)", ":2", "OK", "20"]);
    });

    [Fact]
    public void An_update_of_an_unavailable_key_gets_TRYAGAIN_while_others_succeed() => Run(_ => { }, async cluster =>
    {
        string cut = await cluster.CutOffKeyAsync();
        string other = cluster.KeyOwnedBy(1);

        string[] replies = await cluster.Connect().PipelineAsync(
            $"SET {other} 1", $"INCR {cut}", $"INCR {cut}", $"GET {other}");

        replies.Select(reply => reply.Split(' ')[0]).ShouldBe(["OK", "-TRYAGAIN", "-TRYAGAIN", "1"]);
    });

    [Fact]
    public void Writes_are_applied_even_if_the_client_disconnects_immediately() => Run(_ => { }, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        TestClient client = cluster.Connect();
        client.Send("SET", key, 1);
        client.Send("INCR", key);

        client.Dispose();
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

        (await cluster.Connect().CallAsync("GET", key)).ShouldBe("2");
    });

    [Fact]
    public void GET_returns_a_value_without_its_metadata_through_every_node() => Run(_ => { }, async cluster =>
    {
        var value = new CacheValue("123456789"u8.ToArray()) { ContentType = "text/x-digits", Tags = ["numbers"] };
        await cluster.Virtual.Nodes[0].GetGroup().SetAsync("k", value);

        for (int node = 0; node < 3; node++)
        {
            (await cluster.Connect(node).PipelineAsync("GET k", "MGET k")).ShouldBe(["123456789", "[123456789]"]);
        }
    });

    // Returns the parts of a pattern once for each name, which takes the place of the at signs.
    private static string[] Repeat(string pattern, string[] names) =>
        [.. names.SelectMany(name => pattern.Replace("@", name).Split('|'))];

    private static async Task ChangeSoonAsync(RespCluster cluster, VirtualNode node, Change change)
    {
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(207));
        if (change is Change.Kill) cluster.Virtual.Kill(node);
        if (change is Change.Freeze) cluster.Virtual.Freeze(node);
        if (change is Change.Stop) await cluster.Virtual.StopAsync(node);
        if (change is Change.Add) await cluster.Virtual.AddAsync();
    }

    // Returns a random plain command, and the reply that sequential execution gives if a failover cannot change it.
    private static (string Command, string? Reply) Next(Random random, Dictionary<string, string> model)
    {
        string key = $"key{random.Next(12)}";
        string other = $"other{random.Next(6)}";
        string value = $"{random.Next()}";
        switch (random.Next(7))
        {
            case 0:
                model[key] = value;
                return ($"SET {key} {value}", "OK");
            case 1:
                model[key] = value;
                return ($"SETEX {key} 1000 {value}", "OK");
            case 2:
                model[key] = model[other] = value;
                return ($"MSET {key} {value} {other} {value}", "OK");
            case 3:
                model.Remove(key);
                return ($"DEL {key}", null);
            case 4:
                return ($"EXISTS {key}", model.ContainsKey(key) ? ":1" : ":0");
            case 5:
                return ($"MGET {key} {other}", $"[{Read(key)}, {Read(other)}]");
            default:
                return ($"GET {key}", Read(key));
        }

        string Read(string name) => model.GetValueOrDefault(name, "(nil)");
    }
}
