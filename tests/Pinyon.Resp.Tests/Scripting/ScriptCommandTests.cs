using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;

namespace Pinyon.Resp.Tests.Scripting;

public sealed class ScriptCommandTests
{
    /// <summary>Lua code that takes more than one time slice.</summary>
    private const string Delay = "for i = 1, 2e6 do end ";

    [Fact]
    public void EVAL_replies_as_in_Redis_whichever_nodes_own_its_keys() => Transcript.ExpectEverywhere("""
        EVAL return(redis.call('set',KEYS[1],ARGV[1],'EX',100)) 1 a 10 => OK
        EVAL return(redis.call('incrby',KEYS[1],10/2)) 1 a => :15
        EVAL redis.call('append',KEYS[1],'x');return(redis.call('get',KEYS[1])) 1 a => 15x
        EVAL return(redis.call('decrby',KEYS[1],-tonumber(ARGV[1]))) 1 zero 0 => :0
        EVAL return(redis.call('incrby',KEYS[1],tonumber(ARGV[1]))) 1 large 1.7e18 => :1700000000000000000
        EVAL return(redis.call('echo',tonumber(ARGV[1]))) 0 4.7e18 => 4.7e+18
        TTL a => :100
        EVAL redis.call('setrange',KEYS[1],0,'2');redis.call('expire',KEYS[1],7) 1 a => (nil)
        TTL a => :7
        EVAL return(redis.call('rename',KEYS[1],KEYS[2])) 2 a b => OK
        EXISTS a => :0
        EVAL_RO return(redis.call('get',KEYS[1])) 1 b => 25x
        EVAL_RO return(redis.call('del',KEYS[1])) 1 b => -ERR Write commands are not allowed from read-only scripts.…
        EVAL_RO return(redis.call('del','undeclared')) 0 => -ERR Write commands are not allowed…
        EVAL_RO return(redis.call('flushdb')) 0 => -ERR Write commands are not allowed…
        EVAL_RO return(redis.call('publish','channel','x')) 0 => -ERR Write commands are not allowed…
        EVAL redis.call('set',KEYS[1],1);redis.call('incr',KEYS[2]) 2 c b => -ERR value is not an integer or out…
        EVAL redis.call('incr',KEYS[1]);return(redis.call('incr','undeclared')) 1 c => :1
        GET c => 2
        EVAL return(redis.call('publish','channel','x')) 0 => :0
        EVAL return(#redis.call('scan',0)) 0 => :2
        EVAL return(1) 2 a => -ERR Number of keys can't be greater than number of args
        EVALSHA 0000000000000000000000000000000000000000 0 => -NOSCRIPT No matching script. Please use EVAL.
        SCRIPT KILL => -NOTBUSY No scripts in execution right now.
        """);

    [Fact]
    public void A_script_loaded_on_one_node_runs_on_all_nodes_until_SCRIPT_FLUSH() =>
        RespCluster.Run(2, async cluster =>
        {
            string sha = await cluster.Connect(0).CallAsync("SCRIPT", "LOAD", "return 7");
            TestClient joined = cluster.Connect(await cluster.AddAsync());
            (await cluster.Connect(1).CallAsync("EVALSHA", sha, 0)).ShouldBe(":7");
            (await joined.CallAsync("EVALSHA", sha, 0)).ShouldBe(":7");
            (await joined.CallAsync("SCRIPT", "FLUSH")).ShouldBe("OK");
            (await cluster.Connect(0).CallAsync("EVALSHA", sha, 0)).ShouldStartWith("-NOSCRIPT");
        });

    [Theory]
    [InlineData("")]
    [InlineData(Delay)]
    [InlineData("redis.call('get', 'undeclared') " + Delay)]
    [Trait("Tier", "integration")]
    public void Scripts_with_overlapping_keys_on_several_owners_run_one_at_a_time(string middle) =>
        RespCluster.Run(3, async cluster =>
        {
            string script = $"local n = redis.call('get', KEYS[1]) or 0 {middle} redis.call('set', KEYS[1], n + 1) "
                + "if KEYS[2] then redis.call('incr', KEYS[2]) end return n + 1";
            string shared = cluster.KeyOwnedBy(0);
            string[] replies = await Task.WhenAll(Enumerable.Range(0, 6).Select(i => i % 3 == 0
                ? cluster.Connect(i / 2).CallAsync("EVAL", script, 1, shared)
                : cluster.Connect(i / 2).CallAsync("EVAL", script, 2, shared, cluster.KeyOwnedBy(i % 3, $"k{i}-"))));
            replies.ShouldBe([":1", ":2", ":3", ":4", ":5", ":6"], ignoreOrder: true);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void An_endless_script_blocks_no_other_key_and_can_be_killed_from_any_node(int killer) =>
        RespCluster.Run(2, async cluster =>
        {
            await cluster.AddAsync();
            string key = cluster.KeyOwnedBy(1);
            TestClient looping = cluster.Connect();
            looping.Send("EVAL", "redis.call('set', KEYS[1], 1) while true do end", 1, key);
            (await looping.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();

            await cluster.Connect(killer).ExpectAsync(
                $"GET {cluster.KeyOwnedBy(1, "other")} => (nil)\nSCRIPT KILL => OK");
            (await looping.ReadAsync()).ShouldStartWith("-ERR Script killed by user");
            await looping.ExpectAsync($"EVAL return(redis.call('get',KEYS[1])) 1 {key} => (nil)");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Tier", "integration")]
    public void A_script_across_owners_and_a_concurrent_command_lose_no_write(int owner) =>
        RespCluster.Run(2, async cluster =>
        {
            const string Script =
                "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2]) for i = 1, 4e7 do end return 1";
            string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
            TestClient running = cluster.Connect();
            running.Send("EVAL", Script, 2, keys[0], keys[1]);
            (await running.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();

            await cluster.Connect(1).CallAsync("INCRBY", keys[owner], 10);

            (await running.ReadAsync()).ShouldBe(":1");
            await running.ExpectAsync($"GET {keys[owner]} => 11\nGET {keys[1 - owner]} => 1");
        });

    [Fact]
    public void A_long_script_gets_TRYAGAIN_when_the_concurrency_limit_is_reached() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            MemoryBudget permits = TakeAllPermits(cluster.Servers[0]);

            client.Send("EVAL", Delay, 1, "k");
            await cluster.Virtual.AdvanceAsync(RespOptions.DefaultScriptTimeout);
            (await client.ReadAsync()).ShouldStartWith("-TRYAGAIN The node is busy");
            permits.Statistics.Waiting.ShouldBe(0);

            permits.Release(1);
            (await client.CallAsync("EVAL", Delay, 1, "k")).ShouldBe("(nil)");
        });

    [Fact]
    public void A_short_script_whose_thread_is_preempted_is_not_treated_as_long_running() =>
        RespCluster.Run(1, async cluster =>
        {
            StallingTime? time = null;
            cluster.WrapTime = inner => time = new StallingTime(inner);
            TestClient client = cluster.Connect(await cluster.AddAsync());
            TakeAllPermits(cluster.Servers[1]);
            time!.Stalls = 2;

            const string Script = "local n = redis.call('incr', KEYS[1]) redis.call('time') return n";
            (await client.CallAsync("EVAL", Script, 1, cluster.KeyOwnedBy(1))).ShouldBe(":1");
            time.Stalls.ShouldBe(0);
        });

    [Fact]
    public void A_long_script_writes_once_when_a_migration_splits_its_keys_across_nodes() => RespCluster.Run(
        1,
        async cluster =>
        {
            StallingTime? time = null;
            cluster.WrapTime = inner => time = new StallingTime(inner);
            TestClient client = cluster.Connect(await cluster.AddAsync());
            string[] keys = [.. Enumerable.Range(0, 20).Select(i => cluster.KeyOwnedBy(0, $"k{i}-"))];
            const string Script = "for _, key in ipairs(KEYS) do redis.call('incr', key) end " + Delay + "return 1";

            time!.TimerDelay = TimeSpan.FromSeconds(30);
            client.Send(["EVAL", Script, keys.Length, .. keys]);
            (await client.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
            time.TimerDelay = TimeSpan.Zero;
            await cluster.Virtual.AddAsync();
            keys.Select(key => cluster.Virtual.GetOwner(key)).Distinct().Count().ShouldBe(2);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(30));

            (await client.ReadAsync()).ShouldBe(":1");
            foreach (string key in keys) await client.ExpectAsync($"GET {key} => 1");
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMinutes(1) });

    [Fact]
    public void A_long_script_restarted_by_a_migration_blocks_scripts_on_the_new_owner() => RespCluster.Run(
        1,
        async cluster =>
        {
            StallingTime? time = null;
            cluster.WrapTime = inner => time = new StallingTime(inner);
            TestClient client = cluster.Connect(await cluster.AddAsync());
            cluster.WrapTime = static inner => inner;
            string[] keys = [.. Enumerable.Range(0, 20).Select(i => cluster.KeyOwnedBy(0, $"k{i}-"))];
            const string Increment = "local old = redis.call('mget', unpack(KEYS)) " + Delay
                + "for i, key in ipairs(KEYS) do redis.call('set', key, (old[i] or 0) + 1) end return 1";

            // The script pauses once in each attempt, between its reads and its writes.
            time!.TimerDelay = TimeSpan.FromSeconds(8);
            client.Send(["EVAL", Increment, keys.Length, .. keys]);
            (await client.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
            TestClient competitor = cluster.Connect(await cluster.AddAsync());
            string migrated = keys.First(key => cluster.Virtual.GetOwner(key) == cluster.Virtual.Nodes[^1]);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(8));
            time.TimerDelay = TimeSpan.Zero;

            competitor.Send("EVAL", "return redis.call('incr', KEYS[1])", 1, migrated);
            (await competitor.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(8));

            (await client.ReadAsync()).ShouldBe(":1");
            (await competitor.ReadAsync()).ShouldBe(":2");
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMinutes(1) });

    [Fact]
    public void A_long_script_can_read_part_of_values_that_are_too_large_to_copy() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            int limit = cluster.Virtual.Nodes[0].GetGroup().Api.MaxResultLength;
            string[] keys = [.. Enumerable.Range(0, (limit / 1_000_000) + 1).Select(static i => $"k{i}")];
            foreach (string key in keys) await client.CallAsync("SETRANGE", key, 999_999, "x");

            const string Script = Delay + "return #redis.call('getrange', KEYS[1], 0, 39999)";
            (await client.CallAsync(["EVAL", Script, keys.Length, .. keys])).ShouldBe(":40000");
        },
        node => node.Configure(options => options.MemoryBytes = 256 << 20));

    [Fact]
    public void SCRIPT_KILL_discards_the_writes_of_a_script_that_has_read_the_whole_database() =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient running = cluster.Connect();
            running.Send("EVAL", "redis.call('set', 'k', 1) redis.call('dbsize') while true do end", 0);
            (await running.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();

            await cluster.Connect(1).ExpectAsync("SCRIPT KILL => OK");

            (await running.ReadAsync()).ShouldContain("killed");
            await running.ExpectAsync("GET k => (nil)");
        });

    [Fact]
    public void A_short_script_blocked_by_a_long_script_is_not_treated_as_long_running() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient looping = cluster.Connect();
            TestClient waiting = cluster.Connect();
            looping.Send("EVAL", "while true do end", 1, "k");
            (await looping.IsSilentAsync(TimeSpan.FromMilliseconds(2))).ShouldBeTrue();
            waiting.Send("EVAL", "return redis.call('incr', KEYS[1])", 1, "k");
            (await waiting.IsSilentAsync(TimeSpan.FromMilliseconds(2))).ShouldBeTrue();

            // SCRIPT KILL stops only scripts that have left the first attempt.
            await cluster.Connect().ExpectAsync(
                "EVAL return(redis.call('incr',KEYS[1])) 1 other => :1\nSCRIPT KILL => OK");
            (await waiting.ReadAsync()).ShouldBe(":1");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Many_endless_scripts_all_terminate_and_block_no_short_script() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient[] clients = [.. Enumerable.Range(0, 40).Select(_ => cluster.Connect())];
            for (int i = 0; i < clients.Length; i++) clients[i].Send("EVAL", "while true do end", 1, $"k{i}");
            await cluster.Connect().ExpectAsync("EVAL return(redis.call('incr',KEYS[1])) 1 other => :1");
            foreach (TestClient client in clients)
            {
                (await client.ReadAsync()).ShouldMatch("it has exceeded|^-TRYAGAIN The node is busy");
            }
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMilliseconds(2) });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_script_that_keeps_writing_holds_its_locks_only_until_the_timeout() => RespCluster.Run(
        1,
        async cluster =>
        {
            const string Script = "while true do redis.call('incr', 'undeclared') " + Delay + "end";
            TestClient writing = cluster.Connect();
            writing.Send("EVAL", Script, 1, "k");
            (await writing.IsSilentAsync(TimeSpan.FromMilliseconds(3))).ShouldBeTrue();
            TestClient waiting = cluster.Connect();
            waiting.Send("EVAL", "return 1", 1, "k");
            (await waiting.IsSilentAsync(TimeSpan.FromMilliseconds(3))).ShouldBeTrue();
            (await writing.ReadAsync()).ShouldContain("it has exceeded 10 ms");
            (await waiting.ReadAsync()).ShouldBe(":1");

            await writing.ExpectAsync("EXISTS undeclared => :0");
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMilliseconds(10) });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_script_reads_its_own_changes_to_a_large_collection() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.CallAsync(["SADD", "set", .. Enumerable.Range(0, 5000).Select(static i => $"member{i}")]);
        const string Script = "for i = ARGV[1], ARGV[2] do redis.call('srem', KEYS[1], 'member' .. i) "
            + "redis.call('sadd', KEYS[1], 'new' .. i) end redis.call('expire', KEYS[1], 9) "
            + "return redis.call('sismember', KEYS[1], 'new' .. ARGV[1])";
        for (int i = 0; i < 4000; i += 20) (await client.CallAsync("EVAL", Script, 1, "set", i, i + 19)).ShouldBe(":1");
        (await client.CallAsync("EVAL", Script, 1, "set", 4000, 4998)).ShouldBe(":1");
        await client.ExpectAsync("""
            SCARD set => :5000
            SISMEMBER set member17 => :0
            SISMEMBER set member4999 => :1
            SISMEMBER set new2500 => :1
            TTL set => :9
            """);
    });

    [Fact]
    public void A_full_script_cache_evicts_the_oldest_scripts() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            string oldest = await client.CallAsync("SCRIPT", "LOAD", "return 1");
            for (int i = 0; i < 11; i++) await client.CallAsync("SCRIPT", "LOAD", $"--{i}{new string('x', 200_000)}");
            (await client.CallAsync("EVALSHA", oldest, 0)).ShouldStartWith("-NOSCRIPT");
        },
        options: new RespOptions { BufferBytes = 8 << 20 });

    [Fact]
    public void A_script_that_runs_with_a_read_only_token_cannot_write() => RespCluster.Run(
        2,
        cluster => cluster.Connect().ExpectAsync($"""
            AUTH reader => OK
            EVAL return(redis.call('get',KEYS[1])) 1 a => (nil)
            EVAL redis.call('set',KEYS[1],1) 1 {cluster.KeyOwnedBy(1)} => -NOPERM…
            EVAL redis.call('set','undeclared',1) 0 => -NOPERM…
            EVAL redis.call('flushall') 0 => -NOPERM…
            SCRIPT FLUSH => -NOPERM…
            """),
        options: new RespOptions { Authenticator = new TestTokens().Add("reader", RespPermissions.Read) });

    [Fact]
    public void A_script_cannot_access_a_database_that_its_token_does_not_cover() => RespCluster.Run(
        1,
        cluster => cluster.Connect().ExpectAsync("""
            AUTH own => OK
            EVAL return(redis.call('set',KEYS[1],1)) 1 a => OK
            EVAL redis.call('copy',KEYS[1],KEYS[1],'DB',1) 1 a => -NOPERM…
            EVAL redis.call('flushall') 0 => -NOPERM…
            EVAL redis.call('select',1) 0 => -ERR This Redis command is not allowed from script…
            SCRIPT KILL => -NOPERM…
            GET a => 1
            """),
        options: new RespOptions
        {
            Authenticator = new TestTokens().Add(
                "own", RespPermissions.Read | RespPermissions.Write, PinyonNodeOptions.DefaultGroup),
        });

    private static MemoryBudget TakeAllPermits(RespServer server)
    {
        MemoryBudget permits = server.Features.GetRequired<ScriptEngine>().Permits;
        permits.Reserve(ScriptEngine.MaxRunning);
        return permits;
    }

    /// <summary>A clock on which reading the date can take longer than a time slice, and timers can be late.</summary>
    private sealed class StallingTime(TimeProvider time) : TimeProvider
    {
        private long _offset;

        public int Stalls { get; set; }

        /// <summary>The time that is added to each timer that is created from now on.</summary>
        public TimeSpan TimerDelay { get; set; }

        public override long TimestampFrequency => time.TimestampFrequency;

        public override long GetTimestamp() => time.GetTimestamp() + _offset;

        public override DateTimeOffset GetUtcNow()
        {
            if (Stalls > 0) _offset += TimestampFrequency / 100;
            Stalls = Math.Max(Stalls - 1, 0);
            return time.GetUtcNow();
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            time.CreateTimer(callback, state, dueTime + TimerDelay, period);
    }
}
