using Pinyon.Resp.Connections;
using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;
using Pinyon.Transactions;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests many clients whose commands have keys in common, at several owners.</summary>
public sealed class ContentionTests
{
    /// <summary>The latency of each node. A round trip between two nodes takes four times as long.</summary>
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan RoundTrip = 4 * Delay;

    /// <summary>A script that keeps its key locked until it is killed.</summary>
    private const string EndlessScript =
        "redis.call('randomkey') redis.call('set', KEYS[1], 7) while true do redis.call('exists', KEYS[1]) end";

    public static TheoryData<int, int, int> Crowds =>
    [
        (300, 1, 0),
        (300, 3, 6),
        new TheoryDataRow<int, int, int>(4_000, 3, 6).WithTrait("Tier", "integration"),
    ];

    [Theory]
    [MemberData(nameof(Crowds))]
    public void Simultaneous_deletes_of_the_same_keys_all_succeed(int clients, int nodes, int maxRestarts) =>
        Run(async cluster =>
        {
            string[] keys = GetCommonKeys(cluster);
            await cluster.Connect().CallAsync($"MSET {string.Join(" 1 ", keys)} 1");

            string[] replies = await Task.WhenAll(
                Enumerable.Range(0, clients).Select(i => cluster.Connect(i % nodes).CallAsync(["DEL", .. keys])));

            replies.Order(StringComparer.Ordinal).ShouldBe([.. Enumerable.Repeat(":0", clients - 1), ":4"]);
            CountRestarts(cluster).ShouldBeLessThanOrEqualTo(maxRestarts);
        });

    // A batch locks, commits and replicates in three round trips. A command waits for one batch, and runs in the next.
    [Theory]
    [InlineData(1, 6)]
    [InlineData(3, 12)]
    public void A_delete_of_a_common_key_takes_a_few_round_trips_among_64_clients(int nodes, int maxRoundTrips) =>
        Run(async cluster =>
        {
            const int Commands = 5;
            string common = cluster.KeyOwnedBy(1);

            TimeSpan duration = await cluster.MeasureAsync(() => Task.WhenAll(Enumerable.Range(0, 64).Select(async i =>
            {
                TestClient client = cluster.Connect(i % nodes);
                string own = cluster.KeyOwnedBy(i % 2 * 2, $"own{i}-");
                for (int n = 0; n < Commands; n++) (await client.CallAsync("DEL", own, common)).ShouldBe(":0");
            })));

            (duration / RoundTrip / Commands).ShouldBeLessThanOrEqualTo(maxRoundTrips);
            CountRestarts(cluster).ShouldBeLessThanOrEqualTo(nodes);
        });

    [Fact]
    public void Batches_do_not_starve_a_delete_whose_keys_have_one_owner() => Run(async cluster =>
    {
        string common = cluster.KeyOwnedBy(1);
        var batches = Task.WhenAll(Enumerable.Range(0, 12).Select(async i =>
        {
            TestClient client = cluster.Connect(i % 3);
            string own = cluster.KeyOwnedBy(2, $"own{i}-");
            for (int n = 0; n < 10; n++) (await client.CallAsync("DEL", own, common)).ShouldBe(":0");
        }));

        TestClient single = cluster.Connect();
        while (!batches.IsCompleted)
        {
            TimeSpan duration = await cluster.MeasureAsync(
                () => single.ExpectAsync($"DEL {cluster.KeyOwnedBy(1, "own")} {common} => :0"));
            (duration / RoundTrip).ShouldBeLessThanOrEqualTo(12);
        }

        await batches;
    });

    [Theory]
    [InlineData("MSETNX {0} 1 {1} 1")]
    [InlineData("SUNIONSTORE {0} {1}")]
    [InlineData("MULTI;INCR {0};INCR {1};EXEC")]
    public void Other_commands_of_one_node_do_not_restart_each_other(string commands) => Run(async cluster =>
    {
        string[] pipeline = commands
            .Replace("{0}", cluster.KeyOwnedBy(1), StringComparison.Ordinal)
            .Replace("{1}", cluster.KeyOwnedBy(2), StringComparison.Ordinal)
            .Split(';');

        string[][] replies =
            await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => cluster.Connect().PipelineAsync(pipeline)));

        replies.ShouldAllBe(each => !each.Last().StartsWith('-'));
        CountRestarts(cluster).ShouldBe(0);
    });

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Overlapping_commands_of_one_node_take_effect_in_their_order(int seed) => Run(async cluster =>
    {
        var random = new Random(seed);
        string[] keys = [.. Enumerable.Range(0, 12).Select(i => cluster.KeyOwnedBy(i % 3, $"k{i}-"))];
        Dictionary<string, string> model = [];
        List<(Task<string> Reply, string Expected)> commands = [];

        for (int i = 0; i < 200; i++)
        {
            string[] used = [.. Enumerable.Range(0, 3).Select(owner => keys[owner + (3 * random.Next(4))])];
            string value = $"{i}".PadRight(random.Next(20) == 0 ? 6_000 : 0, 'x');
            commands.Add(random.Next(2) == 0 ? Delete(used) : Set(used, value));
            await cluster.Virtual.AdvanceAsync(Delay / 5);
        }

        foreach ((Task<string> reply, string expected) in commands) (await reply).ShouldBe(expected);
        string[] values = await cluster.Connect(1).PipelineAsync([.. keys.Select(static key => $"GET {key}")]);
        values.ShouldBe(keys.Select(key => model.GetValueOrDefault(key, "(nil)")));
        CountRestarts(cluster).ShouldBe(0);

        (Task<string>, string) Delete(string[] used) =>
            (cluster.Connect().CallAsync(["DEL", .. used]), $":{used.Count(model.Remove)}");

        (Task<string>, string) Set(string[] used, string value)
        {
            foreach (string key in used) model[key] = value;
            return (cluster.Connect().CallAsync($"MSET {string.Join($" {value} ", used)} {value}"), "OK");
        }
    });

    [Fact]
    public void Writes_of_all_nodes_to_changing_sets_of_hot_keys_rarely_restart() => Run(async cluster =>
    {
        const int Clients = 60;
        const int Commands = 5;
        var random = new Random(1);
        string[] keys = [.. Enumerable.Range(0, 12).Select(i => cluster.KeyOwnedBy(i % 3, $"k{i}-"))];

        await Task.WhenAll(Enumerable.Range(0, Clients).Select(async number =>
        {
            TestClient client = cluster.Connect(number % 3);
            for (int i = 0; i < Commands; i++)
            {
                random.Shuffle(keys);
                (await client.CallAsync($"MSET {string.Join(" 1 ", keys[..4])} 1")).ShouldBe("OK");
            }
        }));

        CountRestarts(cluster).ShouldBeLessThan(Clients * Commands / 10);
    });

    [Fact]
    public void A_reader_sees_no_part_of_the_contended_writes_of_several_nodes() => Run(async cluster =>
    {
        string[] keys = GetCommonKeys(cluster);
        var writes = Task.WhenAll(Enumerable.Range(0, 30).Select(async number =>
        {
            TestClient client = cluster.Connect(number % 3);
            string set = $"MSET {string.Join($" {number} ", keys)} {number}";
            for (int i = 0; i < 4; i++) (await client.CallAsync(set)).ShouldBe("OK");
        }));

        TestClient reader = cluster.Connect(1);
        while (!writes.IsCompleted)
        {
            RespReply values = await reader.RequestAsync(["MGET", .. keys]);
            values.Items.Select(static value => $"{value}").Distinct().ShouldHaveSingleItem($"{values}");
        }

        await writes;
    });

    [Fact]
    public void A_command_that_fails_does_not_fail_the_others_in_its_batch() => RespCluster.Run(
        3,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            for (int i = 0; (await client.CallAsync("SETRANGE", cluster.KeyOwnedBy(2, $"{i}-"), 9_000, "x"))[0] != '-';)
            {
                i++;
            }

            DelayAll(cluster);
            (string common, string other) = (cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(0));
            string[] commands =
            [
                $"DEL {common} {other}",
                $"MSET {common} 1 {other} 1",
                $"MSET {common} 2 {cluster.KeyOwnedBy(2)} {new string('x', 14_000)}",
                $"MSET {common} 3 {other} 3",
                $"DEL {common} {other}",
            ];

            string[] replies = await Task.WhenAll(commands.Select(command => cluster.Connect().CallAsync(command)));

            replies.Select(static reply => reply.Split(' ')[0]).ShouldBe([":0", "OK", "-OOM", "OK", ":2"]);
        },
        node => node.Configure(options => options.MemoryBytes = 4 << 20)
            .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.EvictionScope = EvictionScope.None;
                group.ReplicaCount = 0;
            }));

    [Fact]
    public void Each_waiter_for_a_key_that_stays_locked_fails_after_its_own_timeout() => Run(async cluster =>
    {
        string[] keys = GetCommonKeys(cluster);
        cluster.Connect(2).Send("EVAL", EndlessScript, 1, keys[1]);

        TimeSpan[] waits = await Task.WhenAll(Enumerable.Range(1, 5).Select(async second =>
        {
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(second));
            return await cluster.MeasureAsync(
                () => cluster.Connect().ExpectAsync($"DEL {string.Join(' ', keys)} => -TRYAGAIN…"));
        }));

        waits.ShouldAllBe(wait => wait.TotalSeconds >= 10 && wait.TotalSeconds < 12);
        cluster.Virtual.Nodes[0].GetGroup().Statistics.Failures.ShouldBe(waits.Length);
        await cluster.Connect(2).ExpectAsync($"SCRIPT KILL => OK\nDEL {string.Join(' ', keys)} => :0");
    });

    [Theory]
    [InlineData(1)]
    [InlineData(20)]
    public void A_slow_script_does_not_delay_a_command_that_queues_behind_its_waiters(int waiters) =>
        Run(async cluster =>
        {
            (string locked, string free) = (cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(0));
            cluster.Connect(2).Send("EVAL", EndlessScript, 1, locked);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
            Task<string[]> blocked = Task.WhenAll(
                Enumerable.Range(0, waiters).Select(_ => cluster.Connect().CallAsync("DEL", locked, free)));
            await cluster.Virtual.AdvanceAsync(RoundTrip);

            TimeSpan wait = await cluster.MeasureAsync(
                () => cluster.Connect().ExpectAsync($"MSET {free} 1 {cluster.KeyOwnedBy(2)} 1 => OK"));

            wait.ShouldBeLessThan(TimeSpan.FromSeconds(2));
            await cluster.Connect(2).ExpectAsync("SCRIPT KILL => OK");
            (await blocked).Order(StringComparer.Ordinal).ShouldBe([.. Enumerable.Repeat(":0", waiters - 1), ":1"]);
            cluster.Virtual.Nodes[0].GetGroup().Statistics.Failures.ShouldBe(0, "no client has got an error");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Waiting_commands_succeed_when_an_owner_fails(bool freezes) => Run(async cluster =>
    {
        string[] keys = GetCommonKeys(cluster);
        string set = $"MSET {string.Join(" 1 ", keys)} 1";
        Task<string[]> replies = Task.WhenAll(Enumerable.Range(0, 50).Select(_ => cluster.Connect().CallAsync(set)));

        // The batch of the last 49 commands is about to commit.
        await cluster.Virtual.AdvanceAsync(3.25 * RoundTrip);
        if (freezes) cluster.Virtual.Freeze(cluster.Virtual.Nodes[2]);
        else cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);

        (await replies).ShouldAllBe(reply => reply == "OK");
        (await cluster.Connect().CallAsync(["MGET", .. keys])).ShouldBe("[1, 1, 1, 1]");
    });

    [Fact]
    public void A_full_queue_refuses_commands_on_its_key_at_once_and_no_others() => Run(async cluster =>
    {
        string[] keys = GetCommonKeys(cluster);
        TransactionQueue queue = cluster.Virtual.Nodes[0].GetGroup().Api.TransactionQueue;
        Task<QueuedTransaction>[] queued = [.. Enumerable.Range(0, TransactionQueue.MaxTransactionsPerKey)
            .Select(_ => queue.EnterAsync([keys[0]]).AsTask())];
        TestClient client = cluster.Connect();

        TimeSpan refusal = await cluster.MeasureAsync(() => client.ExpectAsync($"""
            DEL {keys[0]} {keys[1]} => -TRYAGAIN…
            RENAME {keys[0]} {keys[1]} => -TRYAGAIN…
            """));

        refusal.ShouldBeLessThanOrEqualTo(RoundTrip);
        await client.ExpectAsync($"DEL {keys[1]} {keys[2]} => :0");
        foreach (Task<QueuedTransaction> each in queued) (await each).Dispose();
        await client.ExpectAsync($"DEL {keys[0]} {keys[1]} => :0");
    });

    private static string[] GetCommonKeys(RespCluster cluster) =>
        [.. "abcd".Select((prefix, index) => cluster.KeyOwnedBy(index % 3, $"{prefix}"))];

    private static long CountRestarts(RespCluster cluster) =>
        cluster.Virtual.Nodes.Sum(static node => node.Node.Statistics.TransactionRestarts);

    private static void Run(Func<RespCluster, Task> test) => RespCluster.Run(
        3,
        cluster =>
        {
            DelayAll(cluster);
            return test(cluster);
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMinutes(1) });

    private static void DelayAll(RespCluster cluster)
    {
        foreach (VirtualNode node in cluster.Virtual.Nodes) cluster.Virtual.Delay(node, Delay);
    }
}
