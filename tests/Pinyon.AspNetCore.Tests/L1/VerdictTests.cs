using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Tests.Hosting;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.L1;

/// <summary>Tests that the verdict in a slot spares the full check, and never differs from it.</summary>
public sealed class VerdictTests
{
    private const string Key = "pine";
    private const string Group = PinyonNodeOptions.DefaultGroup;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Tier.Size(usual: 2, full: 20))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_hit_agrees_with_the_full_check_after_random_events(int seed) => Run(async cluster =>
    {
        var random = new Random(seed);
        VirtualNode reader = cluster.Nodes[0];
        CacheGroup writer = cluster.Nodes[1].GetGroup();
        L2Cache l2 = reader.GetGroup().Api.L2;
        using var l1 = new L1Cache<string>(reader.GetGroup().Api, new L1Budget(1 << 20));
        string[] keys = [.. Enumerable.Range(0, 9).Select(i => $"{i}")];
        int hits = 0;
        for (int step = 0; step < 60; step++)
        {
            foreach (string key in keys.Where(key => !IsHit(l1, key)))
            {
                var value = new CacheValue(new byte[1], flags: 0, TimeSpan.FromSeconds(random.Next(1, 20)));
                await writer.SetAsync(key, value with { Tags = [$"tag{random.Next(3)}"] });
                if (await ReadAsync(l2, key) is { } token) l1.Put(key, new CountingEntry(token));
                IsHit(l1, key);
            }

            await (random.Next(12) switch
            {
                0 => writer.RemoveAsync(keys[random.Next(keys.Length)]).AsTask(),
                1 => writer.RemoveByTagAsync($"tag{random.Next(3)}").AsTask(),
                2 => writer.RemoveByPrefixAsync(keys[random.Next(keys.Length)]).AsTask(),
                3 => writer.ClearAsync().AsTask(),
                4 => cluster.Nodes.Count == 3 ? cluster.AddAsync() : cluster.StopAsync(cluster.Nodes[^1]),
                5 => InterruptAsync(() => cluster.Freeze(reader)),
                6 => InterruptAsync(() => cluster.Partition(reader)),
                _ => cluster.AdvanceAsync(TimeSpan.FromMilliseconds(random.Next(3000))),
            });
            Compare();
        }

        hits.ShouldBeGreaterThan(100);

        async Task InterruptAsync(Action interrupt)
        {
            interrupt();
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(random.Next(2000)));
            Compare();
            await cluster.HealAsync();
        }

        void Compare()
        {
            foreach (string key in keys)
            {
                bool isHit = IsHit(l1, key);
                isHit.ShouldBe(l1.Find(key)?.IsHit(l2.Time.Now, l2.EntryTime.Now) ?? false, $"seed {seed}, key {key}");
                if (isHit) hits++;
            }
        }
    });

    [Fact]
    public void Hits_alone_keep_the_lease_and_are_checked_again_for_each_report() => Run(async cluster =>
    {
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        CacheGroup group = cluster.Nodes.First(node => node != cluster.GetOwner(Key)).GetGroup();
        using var l1 = new L1Cache<string>(group.Api, new L1Budget(1 << 20));
        CountingEntry entry = await StoreAsync(group, l1);
        int firstPeriod = entry.ChangeToken!.Changes.Hits.Period;

        for (int i = 0; i < 400; i++)
        {
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));
            IsHit(l1, Key).ShouldBeTrue();
        }

        int periods = entry.ChangeToken.Changes.Hits.Period - firstPeriod;
        periods.ShouldBePositive();
        entry.Checks.ShouldBeInRange(periods, periods + 1);
    });

    [Fact]
    public void A_change_during_the_full_check_leaves_no_verdict() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetOwner(Key).GetGroup();
        using var l1 = new L1Cache<string>(group.Api, new L1Budget(1 << 20));
        CountingEntry entry = await StoreAsync(group, l1);
        entry.AfterCheck = () => l1.ClearVerdict(Key);

        IsHit(l1, Key).ShouldBeTrue();
        IsHit(l1, Key).ShouldBeTrue();

        entry.Checks.ShouldBe(2);
    });

    [Fact]
    public void A_write_during_the_full_check_ends_its_verdict() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetOwner(Key).GetGroup();
        using var l1 = new L1Cache<string>(group.Api, new L1Budget(1 << 20));
        CountingEntry entry = await StoreAsync(group, l1);
        entry.AfterCheck = () => entry.ChangeToken!.Changes.Keys.Increment(new CacheKey(Key).Hash);

        IsHit(l1, Key).ShouldBeTrue();

        IsHit(l1, Key).ShouldBeFalse();
    });

    [Fact]
    public async Task A_verdict_holds_under_a_test_clock_and_ends_exactly_on_time()
    {
        var clock = new FakeTimeProvider();
        using var app = new Application(pinyon => pinyon.Services.AddSingleton<TimeProvider>(clock));
        CacheGroup group = app.Node.GetGroup(Group);
        using var l1 = new L1Cache<string>(group.Api, new L1Budget(1 << 20));
        await group.SetAsync(Key, new CacheValue(new byte[1]), Token);
        var entry = new CountingEntry((await ReadAsync(group.Api.L2, Key))!, group.Api.L2.EntryTime.Now + 600_000);
        l1.Put(Key, entry);

        for (int i = 0; i < 1000; i++) IsHit(l1, Key);
        entry.Checks.ShouldBeLessThan(1000);

        // On a busy machine, the node can notice a pause, in which it serves no copy.
        clock.Advance(TimeSpan.FromMilliseconds(599_999));
        await Wait.UntilAsync(() => IsHit(l1, Key));
        clock.Advance(TimeSpan.FromMilliseconds(1));
        IsHit(l1, Key).ShouldBeFalse();
    }

    private static bool IsHit(L1Cache<string> l1, string key) => l1.FindHit(L1Key.Of(key), out _) is not null;

    private static async Task<EntryChangeToken?> ReadAsync(L2Cache l2, string key) =>
        (await l2.ReadAsync(new L2Request(key, IsForL1: true), CancellationToken.None)).ChangeToken;

    private static async Task<CountingEntry> StoreAsync(CacheGroup group, L1Cache<string> l1)
    {
        await group.SetAsync(Key, new CacheValue(new byte[1]));
        var entry = new CountingEntry((await ReadAsync(group.Api.L2, Key))!);
        l1.Put(Key, entry);
        return entry;
    }

    private static void Run(Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(nodes: 3, pinyon => pinyon.AddGroup(Group), test);

    private sealed class CountingEntry : L1Entry
    {
        public CountingEntry(EntryChangeToken token, long expiresAt = int.MaxValue)
        {
            ChangeToken = token;
            ExpiresAt = expiresAt;
        }

        public int Checks { get; private set; }

        public Action? AfterCheck { get; set; }

        public override long Size => 1;

        public override bool IsCurrent(long nodeTime, long now)
        {
            bool isCurrent = base.IsCurrent(nodeTime, now);
            Checks++;
            AfterCheck?.Invoke();
            return isCurrent;
        }
    }
}
