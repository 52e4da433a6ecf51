using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Primitives;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Counts the requests that joins, leaves, pauses and idle time cost instances with warm L1 caches.</summary>
public sealed class QuietClusterTests
{
    private const int ReadsPerSecond = 50;

    private static readonly string[] Keys = [.. Enumerable.Range(0, 300).Select(number => $"product:{number}")];

    private readonly Random _random = new(1);

    /// <summary>The key of each read that L1 has not served.</summary>
    private readonly List<string> _requested = [];
    private VirtualCluster _cluster = null!;
    private int _reads;

    [Theory]
    [InlineData(4, 0.25)]
    [InlineData(16, 0.10, Traits = ["Tier", "integration"])]
    public void After_a_join_only_the_moved_keys_are_requested(int size, double maxShare) => Run(size, async () =>
    {
        Task reading = ReadAsync(_cluster.Nodes, seconds: 8);
        VirtualNode added = await _cluster.AddAsync();
        await reading;

        ShouldHaveRequestedOnly(GetKeysOf(added), maxShare);
    });

    [Theory]
    [InlineData(4, 0.30)]
    [InlineData(16, 0.12, Traits = ["Tier", "integration"])]
    public void After_a_pause_only_the_paused_instances_keys_are_requested(int size, double maxShare) =>
        Run(size, async () =>
        {
            VirtualNode paused = _cluster.Nodes[^1];
            HybridCache remover = _cluster.Nodes[0].Get<HybridCache>();
            _cluster.Freeze(paused);
            Task reading = ReadAsync([.. _cluster.Nodes.SkipLast(1)], seconds: 8);
            Task pause = PassAsync(3);

            await remover.RemoveByTagAsync("unused");
            DateTimeOffset failedOverAt = _cluster.Time.GetUtcNow();
            await remover.RemoveByTagAsync("unused");
            _cluster.Time.GetUtcNow().ShouldBe(failedOverAt, "a removal after the failover must not wait");
            pause.IsCompleted.ShouldBeFalse();

            await pause;
            await Task.WhenAll(_cluster.HealAsync(), reading);
            ShouldHaveRequestedOnly(GetKeysOf(paused), maxShare);
        });

    [Fact]
    public void Tag_removals_beside_a_slow_and_a_joining_instance_cause_no_further_requests() => Run(4, async () =>
    {
        Task reading = ReadAsync([.. _cluster.Nodes.SkipLast(1)], seconds: 8);
        _cluster.Delay(_cluster.Nodes[1], TimeSpan.FromMilliseconds(20));
        HybridCache cache = _cluster.Nodes[0].Get<HybridCache>();
        Task<VirtualNode> adding = _cluster.AddAsync();
        while (!adding.IsCompleted) await cache.RemoveByTagAsync("unused");
        VirtualNode added = await adding;

        _cluster.Freeze(_cluster.Nodes[3]);
        Task removing = cache.RemoveByTagAsync("unused").AsTask();
        await PassAsync(0.7);
        await Task.WhenAll(_cluster.HealAsync(), reading, removing);

        // The reads that find the slow owner's lease expired wait for it, but its other copies stay valid.
        _requested.Except(GetKeysOf(added)).Count().ShouldBeLessThan(25);
    });

    [Fact]
    public void After_a_leave_only_the_moved_keys_are_requested() => Run(4, async () =>
    {
        string[] moved = GetKeysOf(_cluster.Nodes[^1]);
        Task reading = ReadAsync([.. _cluster.Nodes.SkipLast(1)], seconds: 8);
        await _cluster.StopAsync(_cluster.Nodes[^1]);
        await reading;

        ShouldHaveRequestedOnly(moved, maxShare: 0.30);
    });

    [Fact]
    public void A_join_changes_only_the_change_tokens_of_the_moved_keys() => Run(3, async () =>
    {
        PinyonHybridCache cache = _cluster.Nodes[0].Get<PinyonHybridCache>();
        Dictionary<string, IChangeToken> tokens = [];
        foreach (string key in Keys) tokens[key] = await cache.GetChangeTokenAsync(key);

        VirtualNode added = await _cluster.AddAsync();

        Keys.Where(key => tokens[key].HasChanged).ShouldBe(GetKeysOf(added));
    });

    [Fact]
    public void A_lease_in_use_is_renewed_every_600_milliseconds() => Run(3, async () =>
    {
        long before = _cluster.Nodes[0].Node.Statistics.PeerCalls;

        await ReadAsync(_cluster.Nodes, seconds: 6);

        _requested.ShouldBeEmpty();
        (_cluster.Nodes[0].Node.Statistics.PeerCalls - before).ShouldBeInRange(2 * 9, 2 * 11);
    });

    [Fact]
    public void After_idle_time_and_a_join_one_request_to_each_owner_revives_its_copies() => Run(3, async () =>
    {
        await PassAsync(30);
        VirtualNode added = await _cluster.AddAsync();

        foreach (string key in Keys.Except(GetKeysOf(added))) await GetAsync(_cluster.Nodes[0], key);

        _requested.Count.ShouldBe(2);
    });

    [Theory]
    [InlineData("write", false)]
    [InlineData("write", true)]
    [InlineData("tag", false)]
    [InlineData("tag", true)]
    [InlineData("slots move away and back", false)]
    [InlineData("slots move away and back", true)]
    [InlineData("owner fails and returns", false)]
    [InlineData("owner fails and returns", true)]
    public void A_copy_does_not_return_after_a_change_that_its_paused_holder_has_missed(string change, bool isClient) =>
        Run(4, async () =>
        {
            VirtualNode holder = isClient ? await _cluster.AddClientAsync() : _cluster.Nodes[3];
            HybridCache writer = _cluster.Nodes[0].Get<HybridCache>();
            foreach (string key in Keys) await GetAsync(holder, key);
            _cluster.Freeze(holder);
            await PassAsync(2);

            string[] changed = GetKeysOf(_cluster.Nodes[1]);
            VirtualNode? added = change is "slots move away and back" ? await _cluster.AddAsync() : null;
            if (added is not null) changed = GetKeysOf(added);
            if (change is "owner fails and returns") _cluster.Freeze(_cluster.Nodes[1]);
            if (change is "tag") await writer.RemoveByTagAsync("products");
            else await writer.RemoveAsync(changed);
            if (added is not null) await _cluster.StopAsync(added);
            await _cluster.HealAsync();

            foreach (string key in changed) (await GetAsync(holder, key, "new")).ShouldBe("new", key);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    public void A_copy_ends_when_its_owner_alone_cannot_reach_its_holder(int idleSeconds) => Run(3, async () =>
    {
        VirtualNode owner = _cluster.Nodes[0];
        VirtualNode holder = _cluster.Nodes[1];
        string[] keys = GetKeysOf(owner);
        await PassAsync(idleSeconds);

        _cluster.Partition(owner, holder);
        await owner.Get<HybridCache>().SetAsync(keys[0], "new");
        await _cluster.HealAsync();
        await PassAsync(10);
        await GetAsync(holder, keys[1]);

        (await GetAsync(holder, keys[0])).ShouldBe("new");
    });

    private static async Task<string> GetAsync(VirtualNode node, string key, string value = "old") =>
        await node.Get<HybridCache>().GetOrCreateAsync(key, _ => ValueTask.FromResult(value), tags: ["products"]);

    private void Run(int size, Func<Task> test)
    {
        VirtualCluster.Run(size, pinyon => pinyon.AddHybridCache(options => options.OnEvent = Count), async cluster =>
        {
            _cluster = cluster;
            await PassAsync(5);
            foreach (VirtualNode node in cluster.Nodes.Append(cluster.Nodes[0]))
            {
                foreach (string key in Keys) await GetAsync(node, key);
            }

            _requested.Clear();
            await test();
        });

        void Count(HybridCacheEvent happened)
        {
            if (happened.Kind is HybridCacheEventKind.Hit or HybridCacheEventKind.Miss) _requested.Add(happened.Key!);
        }
    }

    // Reads start at a fixed rate, even while earlier ones wait.
    private async Task ReadAsync(IReadOnlyList<VirtualNode> nodes, int seconds)
    {
        List<Task> reads = [];
        for (int i = 0; i < seconds * ReadsPerSecond; i++)
        {
            reads.AddRange(nodes.Select(node => GetAsync(node, Keys[_random.Next(Keys.Length)])));
            await PassAsync(1.0 / ReadsPerSecond);
        }

        _reads += reads.Count;
        await Task.WhenAll(reads);
    }

    private void ShouldHaveRequestedOnly(string[] keys, double maxShare)
    {
        _requested.Count.ShouldBeInRange(1, (int)(_reads * maxShare));

        // About one pair of the keys shares a change counter, so writing a moved key can affect another.
        _requested.Except(keys).Count().ShouldBeLessThan(8);
    }

    private string[] GetKeysOf(VirtualNode owner) => Array.FindAll(Keys, key => _cluster.GetOwner(key) == owner);

    private Task PassAsync(double seconds) => _cluster.AdvanceAsync(TimeSpan.FromSeconds(seconds));
}
