using Pinyon.Configuration;
using Pinyon.Resp.Collections;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Tests that the heap memory of commands does not grow with the size of their collections.</summary>
[Collection(typeof(RunsAlone))]
public sealed class CollectionHeapTests
{
    private const int Megabyte = 1 << 20;
    private const string Refusal = "for the parts of collections";

    /// <summary>The least working memory, with collections that are larger than all of it.</summary>
    private static readonly MemoryPlan Plan = MemoryPlan.ForServer(limitBytes: 128 << 20, entryBytes: 256 << 20);

    [Fact]
    public void HLEN_does_not_copy_a_hash_with_a_few_huge_values() => Run(async client =>
    {
        for (int i = 0; i < 4; i++) (await client.CallAsync("HSET", "h", i, new byte[2 * Megabyte])).ShouldBe(":1");

        (await MeasureAsync(client, ":4", "HLEN h")).ShouldBeLessThan(Megabyte);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void ZSCORE_does_not_scan_a_sorted_set_with_a_few_large_members() => Run(async client =>
    {
        for (int i = 0; i < 100; i++) (await client.CallAsync("ZADD", "z", i, Pad(i, 50_000))).ShouldBe(":1");

        (await MeasureAsync(client, "(nil)", "ZSCORE z missing")).ShouldBeLessThan(Megabyte);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void An_intersection_reads_only_its_smallest_set() => Run(async client =>
    {
        await AddAsync(client, "SADD", "large", 16_000, i => [Pad(i, 1_000)]);
        await client.PipelineAsync("SADD large x", "SADD small x y");

        (await MeasureAsync(client, "[x]", "SINTER large small")).ShouldBeLessThan(Megabyte);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void SINTERCARD_succeeds_on_a_set_larger_than_the_heap_limit() => Run(async client =>
    {
        await AddAsync(client, "SADD", "large", 16_000, i => [Pad(i, 1_000)]);
        await AddAsync(client, "SADD", "small", 40_000, i => [$"{i}"]);

        (await client.CallAsync("SINTERCARD 2 small large")).ShouldBe(":0");
        (await client.CallAsync("SINTERCARD 2 large large")).ShouldBe(":16000");
    });

    [Theory]
    [InlineData("LREM list 0 x")]
    [InlineData("EVAL return(redis.call('lrem',KEYS[1],0,'x')) 1 list")]
    [InlineData("MULTI", "SET {list}written first", "LREM list 0 x", "EXEC")]
    [Trait("Tier", "integration")]
    public void An_edit_that_touches_all_of_a_large_list_is_refused_and_changes_nothing(params string[] commands) =>
        Run(async client =>
        {
            await AddAsync(client, "RPUSH", "list", 16_000, i => ["x", Pad(i, 1_000)]);

            (await client.PipelineAsync(commands))[^1].ShouldContain(Refusal);

            (await client.CallAsync("LLEN list")).ShouldBe(":32000");
            (await client.CallAsync("LREM list -1000 x")).ShouldBe(":1000");
            (await client.CallAsync("LTRIM list 0 1")).ShouldBe("OK");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void LREM_of_many_equal_elements_allocates_little_memory() => Run(async client =>
    {
        await AddAsync(client, "RPUSH", "list", 300_000, _ => ["x"]);

        (await MeasureAsync(client, ":300000", "LREM list 0 x")).ShouldBeLessThan(2 * Megabyte);
    });

    [Theory]
    [InlineData("ZUNIONSTORE result 1 a")]
    [InlineData("ZINTERSTORE result 2 a a")]
    [Trait("Tier", "integration")]
    public void A_set_operation_whose_working_copy_exceeds_the_limit_is_refused(string command) => Run(async client =>
    {
        await AddAsync(client, "SADD", "a", 10_000, i => [Pad(i, 500)]);

        (await client.CallAsync(command)).ShouldContain(Refusal);
        (await client.CallAsync("SUNIONSTORE result missing")).ShouldBe(":0");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_set_operation_on_too_many_short_members_is_refused() => Run(async client =>
    {
        await AddAsync(client, "SADD", "a", 420_000, i => [$"{i}"]);

        (await client.CallAsync("ZINTERCARD 2 a a")).ShouldContain(Refusal);
    });

    [Fact]
    public void A_script_can_grow_and_empty_a_list_that_is_too_large_to_copy() => Run(async client =>
    {
        const string Push = "for i = 1, 20 do redis.call('rpush', KEYS[1], ARGV[1]) end return 1";
        const string Trim = "return redis.call('ltrim', KEYS[1], 1000, -1)";
        await AddAsync(client, "RPUSH", "list", 8_000, i => [Pad(i, 1_000)]);

        for (int i = 0; i < 100; i++) (await client.CallAsync("EVAL", Push, 1, "list", Pad(i, 1_000))).ShouldBe(":1");
        for (int i = 0; i < 10; i++) (await client.CallAsync("EVAL", Trim, 1, "list")).ShouldBe("OK");

        (await client.CallAsync("EXISTS list")).ShouldBe(":0");
    });

    [Fact]
    public void The_error_for_an_oversized_push_suggests_using_several_keys() => RespCluster.Run(
        nodes: 1,
        async cluster => (await cluster.Connect().CallAsync("RPUSH", "list", new byte[Megabyte - 10_000]))
            .ShouldContain("Divide it among several keys"),
        node => node.Configure(options => options.MemoryBytes = Megabyte));

    [Fact]
    public void Threads_that_each_need_most_of_the_budget_take_turns()
    {
        var budget = new MemoryBudget(Megabyte);
        int holders = 0;

        Parallel.For(0, 2_000, _ =>
        {
            var heap = new HeapAccount { Budget = budget, Meter = WorkMeter.CreateUnlimited() };
            heap.Add(Megabyte - 1);
            Interlocked.Increment(ref holders).ShouldBe(1);
            Thread.Yield();
            Interlocked.Decrement(ref holders);
            heap.Clear();
        });
    }

    private static string Pad(int number, int length) => $"{number}".PadRight(length, '.');

    private static async Task AddAsync(TestClient client, string name, string key, int count, Func<int, string[]> item)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(1_000))
        {
            (await client.CallAsync([name, key, .. numbers.SelectMany(item)])).ShouldStartWith(":");
        }
    }

    // Returns the bytes that a command allocates. A virtual cluster runs on the test's thread.
    private static async Task<long> MeasureAsync(TestClient client, string expectedReply, string command)
    {
        long before = Allocations.OnThisThread();
        (await client.CallAsync(command)).ShouldBe(expectedReply);
        return Allocations.OnThisThread() - before;
    }

    private static void Run(Func<TestClient, Task> test) => RespCluster.Run(
        nodes: 1,
        cluster => test(cluster.Connect()),
        node => node.Configure(options =>
        {
            options.MemoryPlan = Plan;
            options.MemoryBytes = Plan.EntryBytes;
        }));
}
