using Pinyon.Configuration;
using Pinyon.Resp.Connections;
using Pinyon.Testing;
using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests that MSET, DEL, UNLINK, MGET, EXISTS and TOUCH are atomic, whichever nodes own their keys.</summary>
public sealed class AtomicCommandTests
{
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(5);

    [Theory]
    [InlineData("MSET @a 2 @b 2", "[2, 2]")]
    [InlineData("DEL @a @b", "[(nil), (nil)]")]
    [InlineData("UNLINK @a @b", "[(nil), (nil)]")]
    public void Two_simultaneous_writes_leave_no_mixture(string rival, string rivalResult) => RunSlow(async cluster =>
    {
        string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
        await ForEachOffsetAsync(async offset =>
        {
            await RaceAsync(cluster, keys, offset, (0, "MSET @a 1 @b 1"), (1, rival));

            (await cluster.Connect(2).CallAsync(Fill("MGET @a @b", keys))).ShouldBeOneOf("[1, 1]", rivalResult);
        });
    });

    [Theory]
    [InlineData("MGET @a @b", "MSET @a 2 @b 2", "[1, 1]", "[2, 2]")]
    [InlineData("MGET @a @b", "DEL @a @b", "[1, 1]", "[(nil), (nil)]")]
    [InlineData("MGET @a @b", "RENAME @a @b", "[1, 1]", "[(nil), 1]")]
    [InlineData("MGET @a @b", "MULTI|INCR @a|INCR @b|EXEC", "[1, 1]", "[2, 2]")]
    [InlineData("EXISTS @a @b", "UNLINK @a @b", ":2", ":0")]
    [InlineData("TOUCH @a @b", "DEL @a @b", ":2", ":0")]
    public void A_read_sees_no_part_of_a_write(string read, string write, string before, string after) =>
        RunSlow(async cluster =>
        {
            string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
            HashSet<string> seen = [];
            await ForEachOffsetAsync(async offset =>
            {
                await cluster.Connect().CallAsync(Fill("MSET @a 1 @b 1", keys));
                seen.Add(await RaceAsync(cluster, keys, offset, (0, read), (1, write)));
            });

            seen.ShouldBe([before, after], ignoreOrder: true);
        });

    [Theory]
    [InlineData(100_000, 0)]
    [InlineData(1, 1_500)]
    [Trait("Tier", "integration")]
    public void MGET_of_large_values_or_many_keys_sees_no_part_of_a_write(int length, int otherKeys) =>
        RunSlow(async cluster =>
        {
            string[] keys = [cluster.KeyOwnedBy(0, "a"), cluster.KeyOwnedBy(1, "b")];
            for (int offset = -6; offset <= 6; offset += 2)
            {
                string value = new((char)('m' + offset), length);
                Task write = SendLaterAsync(cluster, -2 * offset, 1, Fill($"MSET @a {value} @b {value}", keys));
                await cluster.Virtual.AdvanceAsync(Math.Max(offset, 0) * Delay);

                RespReply reply = await cluster.Connect().RequestAsync(
                    ["MGET", keys[0], .. CreateKeys(otherKeys), keys[1]]);

                (reply.Items[0].Text == reply.Items[^1].Text).ShouldBeTrue($"at offset {offset}");
                await write;
            }
        });

    [Fact]
    public void MGET_sees_no_part_of_a_write_at_one_owner_if_one_key_is_in_the_near_cache() => RunSlow(
        async cluster =>
        {
            string[] keys = [cluster.KeyOwnedBy(1, "a"), ""];
            await ForEachOffsetAsync(async offset =>
            {
                keys[1] = cluster.KeyOwnedBy(1, $"cold{offset}-");
                await cluster.Connect(1).CallAsync(Fill("MSET @a 1 @b 1", keys));
                TestClient reader = cluster.Connect();
                for (int i = 0; i < 20; i++) await reader.CallAsync("GET", keys[0]);

                // The GETEX delays the read of its key by a round trip.
                string seen = await RaceAsync(cluster, keys, offset, (0, "GETEX @b|MGET @a @b"), (1, "MSET @a 2 @b 2"));

                seen.ShouldBeOneOf("[1, 1]", "[2, 2]");
            });

            cluster.Virtual.Nodes[0].GetGroup().Statistics.NearCache.Hits.ShouldBePositive();
        },
        options => options.NearCacheMinReadsPerSecond = 0);

    [Fact]
    public void MGET_sees_no_part_of_a_write_in_a_database_with_an_origin() => RespCluster.Run(
        3,
        async cluster =>
        {
            DelayAll(cluster);
            string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
            await ForEachOffsetAsync(async offset =>
            {
                await cluster.Connect().CallAsync(Fill("MSET @a 1 @b 1", keys));

                string seen = await RaceAsync(cluster, keys, offset, (0, "MGET @a @b"), (1, "DEL @a @b"));

                seen.ShouldBeOneOf("[1, 1]", "[origin, origin]");
            });
        },
        node => node.AddGroup("default", group => group.Loader = new CountingLoader(_ => "origin").LoadAsync));

    [Fact]
    public void Commands_are_atomic_if_an_owner_is_embedded_in_an_application() => RunSlow(async cluster =>
    {
        VirtualNode embedded = await cluster.Virtual.AddAsync();
        DelayAll(cluster);
        string embeddedKey = CreateKeys(100).First(key => cluster.Virtual.GetOwner(key) == embedded);
        string[] keys = [cluster.KeyOwnedBy(0), embeddedKey];
        await ForEachOffsetAsync(async offset =>
        {
            await cluster.Connect().ExpectAsync(Fill("MSET @a 1 @b 1 => OK", keys));

            (await RaceAsync(cluster, keys, offset, (0, "EXISTS @a @b"), (1, "DEL @a @b"))).ShouldBeOneOf(":2", ":0");
        });
    });

    [Fact]
    public void A_repeated_read_sees_the_earlier_but_not_the_later_writes_of_its_pipeline() => RunSlow(async cluster =>
    {
        const string Commands = "SET @a 1|MGET @a @b|SET @b 2|EXISTS @a @b|MSET @a 3 @b 3|GET @a|INCR @b|MGET @a @b"
            + "|DEL @a @b|SET @a 5|MSET @a 6 @b 6|MSET @b 7 @a 7|APPEND @a 8|MGET @a @b";
        string[] keys = [cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(2)];

        string[] replies = await cluster.Connect().PipelineAsync(Fill(Commands, keys).Split('|'));

        string.Join('|', replies).ShouldBe("OK|[1, (nil)]|OK|:2|OK|3|:4|[3, 4]|:2|OK|OK|OK|:2|[78, 7]");
    });

    [Fact]
    public void Pipelined_MSETs_of_different_keys_share_their_round_trips() => Run(_ => { }, async cluster =>
    {
        (string[] replies, int roundTrips) = await cluster.CountRoundTripsAsync(
            [.. CreateKeys(60).Chunk(3).Select(keys => $"MSET {string.Join(' ', keys.Select(key => $"{key} v"))}")]);

        replies.ShouldAllBe(reply => reply == "OK");
        roundTrips.ShouldBe(2);
    });

    [Fact]
    public void Writers_of_other_keys_do_not_slow_a_read_down() => RunSlow(async cluster =>
    {
        string[] keys = [cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(2)];
        string[] others = [cluster.KeyOwnedBy(1, "other"), cluster.KeyOwnedBy(2, "other")];
        TestClient reader = cluster.Connect();
        await reader.CallAsync("SET", keys[0], 1);
        TimeSpan alone = await cluster.MeasureAsync(() => reader.CallAsync("GET", keys[1]));

        await ForEachOffsetAsync(async offset =>
        {
            Task write = SendLaterAsync(cluster, -offset, 1, Fill("MSET @a 1 @b 1", others));
            await cluster.Virtual.AdvanceAsync(Math.Max(offset, 0) * Delay / 2);

            (await cluster.MeasureAsync(() => reader.CallAsync(Fill("MGET @a @b", keys)))).ShouldBe(alone);
            await write;
        });
    });

    [Theory]
    [InlineData("MSET @a 2 @b 2", "[2, 2]", false)]
    [InlineData("MSET @a 2 @b 2", "[2, 2]", true)]
    [InlineData("DEL @a @b", "[(nil), (nil)]", false)]
    [InlineData("DEL @a @b", "[(nil), (nil)]", true)]
    [Trait("Tier", "integration")]
    public void A_write_succeeds_whenever_an_owner_fails(string write, string result, bool freezes)
    {
        foreach ((int firstOwner, int failsAt) in new[] { (1, 0), (1, 1), (1, 3), (1, 5), (1, 7), (2, 0), (2, 1) })
        {
            Run(options => options.ReplicaCount = 1, async cluster =>
            {
                DelayAll(cluster);
                string[] keys = [cluster.KeyOwnedBy(firstOwner, "a"), cluster.KeyOwnedBy(2, "b")];
                await cluster.Connect().CallAsync(Fill("MSET @a 1 @b 1", keys));
                Task<string> reply = cluster.Connect().CallAsync(Fill(write, keys));
                await cluster.Virtual.AdvanceAsync(failsAt * Delay);

                if (freezes) cluster.Virtual.Freeze(cluster.Virtual.Nodes[2]);
                else cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);

                (await cluster.Connect(1).CallAsync(Fill("MGET @a @b", keys))).ShouldNotContain("-");
                (await reply).ShouldNotStartWith("-", customMessage: $"after {failsAt} delays");
                await cluster.Connect().ExpectAsync(Fill($"MGET @a @b => {result}", keys));
                await cluster.Connect().ExpectAsync(Fill("MSET @a 3 @b 3 => OK\nEXISTS @a @b => :2", keys));
            });
        }
    }

    [Fact]
    public void MSET_stores_its_values_although_the_old_ones_are_removed_meanwhile() => RunSlow(async cluster =>
    {
        string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
        CacheGroup group = cluster.Virtual.Nodes[2].GetGroup();
        await ForEachOffsetAsync(async offset =>
        {
            foreach (string key in keys) await group.SetAsync(key, new CacheValue("1"u8.ToArray()) { Tags = ["old"] });

            Task<string> write = SendLaterAsync(cluster, offset, 0, Fill("MSET @a 2 @b 2", keys));
            await cluster.Virtual.AdvanceAsync(Math.Max(-offset, 0) * Delay / 2);
            await group.RemoveByTagAsync("old");

            (await write).ShouldBe("OK");
            await cluster.Connect().ExpectAsync(Fill("MGET @a @b => [2, 2]", keys));
        });
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_write_whose_node_is_cut_off_during_the_commit_reports_an_unknown_outcome()
    {
        foreach (int cutAt in new[] { 1, 3, 5, 7 })
        {
            RunSlow(async cluster =>
            {
                string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(2)];
                Task<string> reply = cluster.Connect().CallAsync("MSET", keys[0], 2, keys[1], 2, keys[2], 2);
                await cluster.Virtual.AdvanceAsync(cutAt * Delay);

                cluster.Virtual.Partition(cluster.Virtual.Nodes[0]);
                bool isSafeToRepeat = (await reply).Split(' ')[0] is "-LOADING" or "-TRYAGAIN";
                await cluster.Virtual.HealAsync();

                string count = await cluster.Connect(1).CallAsync(["EXISTS", .. keys]);
                (isSafeToRepeat && count != ":0").ShouldBeFalse($"{await reply} after {cutAt} delays");
            });
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Commands_beyond_the_limit_of_a_transaction_run_in_steps() => RespCluster.Run(
        3,
        async cluster =>
        {
            string[] keys = CreateKeys(cluster.Options.MaxTransactionKeys + 1);
            TestClient client = cluster.Connect();

            (await client.CallAsync(["MSET", .. keys.SelectMany(key => new[] { key, key })])).ShouldBe("OK");
            (await client.RequestAsync(["MGET", .. keys])).Items.Select(item => item.Text).ShouldBe(keys);
            (await client.CallAsync(["DEL", .. keys])).ShouldBe($":{keys.Length}");
        },
        options: new RespOptions { MaxCommandBytes = 1 << 20 });

    [Fact]
    [Trait("Tier", "integration")]
    public void An_MSET_whose_values_exceed_the_memory_for_transactions_runs_in_steps() => RespCluster.Run(
        2,
        async cluster =>
        {
            string[] keys = CreateKeys(30);
            TestClient client = cluster.Connect();

            string reply = await client.CallAsync(
                ["MSET", .. keys.SelectMany(key => new object[] { key, CreateBytes(1 << 20) })]);

            reply.ShouldBe("OK");
            (await client.CallAsync(["EXISTS", .. keys])).ShouldBe(":30");
        },
        node => node.Configure(options => options.MemoryPlan = MemoryPlan.ForServer(128 << 20, 64 << 20)));

    private static void RunSlow(Func<RespCluster, Task> test, Action<GroupOptions>? configure = null) =>
        Run(configure ?? (_ => { }), cluster =>
        {
            DelayAll(cluster);
            return test(cluster);
        });

    private static void DelayAll(RespCluster cluster)
    {
        foreach (VirtualNode node in cluster.Virtual.Nodes) cluster.Virtual.Delay(node, Delay);
    }

    private static string Fill(string pattern, string[] keys) => pattern.Replace("@a", keys[0]).Replace("@b", keys[1]);

    private static async Task ForEachOffsetAsync(Func<int, Task> test)
    {
        for (int offset = -12; offset <= 20; offset++) await test(offset);
    }

    // Sends the first commands some half delays after the second, and returns the last reply to the first.
    private static async Task<string> RaceAsync(
        RespCluster cluster, string[] keys, int offset, (int Node, string Text) first, (int Node, string Text) second)
    {
        Task<string> other = SendLaterAsync(cluster, -offset, second.Node, Fill(second.Text, keys));
        string reply = await SendLaterAsync(cluster, offset, first.Node, Fill(first.Text, keys));
        (await other).ShouldNotStartWith("-");
        return reply;
    }

    private static async Task<string> SendLaterAsync(RespCluster cluster, int halfDelays, int node, string commands)
    {
        await cluster.Virtual.AdvanceAsync(Math.Max(halfDelays, 0) * Delay / 2);
        using TestClient client = cluster.Connect(node);
        return (await client.PipelineAsync(commands.Split('|')))[^1];
    }
}
