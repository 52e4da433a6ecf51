using Pinyon.Testing;

namespace Pinyon.Tests.Loading;

/// <summary>A purged value is a miss until a load that began after the purge has failed or timed out.</summary>
public sealed class SoftPurgeTests
{
    private const int Limit = 4;

    private string? _value = "old";
    private int _latency = 10;
    private int _loads;

    public static TheoryData<bool> LoaderPlaces => [false, true];

    [Theory]
    [MemberData(nameof(LoaderPlaces))]
    public void Readers_wait_for_a_slow_reload(bool inClient) => Run(inClient, async (cluster, group) =>
    {
        (_value, _latency) = ("new", 4_000);
        await group.SoftPurgeAsync("pine");

        Task<string> first = ReadAsync(group);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));

        (await Task.WhenAll(first, ReadAsync(group))).ShouldBe(["new", "new"]);
    });

    [Theory]
    [MemberData(nameof(LoaderPlaces))]
    public void A_failure_before_the_purge_does_not_count(bool inClient) => Run(inClient, async (cluster, group) =>
    {
        _value = null;
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(61));
        (await ReadAsync(group)).ShouldBe("old");
        _value = "new";

        await group.SoftPurgeAsync("pine");

        (await ReadAsync(group)).ShouldBe("new");
    });

    [Theory]
    [MemberData(nameof(LoaderPlaces))]
    public void A_failing_load_that_began_before_the_purge_does_not_count(bool inClient) =>
        Run(inClient, async (cluster, group) =>
        {
            (_value, _latency) = (null, 1_000);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(61));
            Task<string> earlier = ReadAsync(group);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(500));
            _value = "new";

            await group.SoftPurgeAsync("pine");

            (await earlier).ShouldBe("LoadFailed");
            (await ReadAsync(group)).ShouldBe("new");
        });

    [Theory]
    [InlineData(false, 10)]
    [InlineData(false, 4_000)]
    [InlineData(false, 60_000)]
    [InlineData(true, 10)]
    [InlineData(true, 4_000)]
    public void After_a_failed_reload_the_old_value_is_returned_at_once(bool inClient, int latency) =>
        Run(inClient, async (cluster, group) =>
        {
            (_value, _latency) = (null, latency);
            await group.SoftPurgeAsync("pine");

            (await ReadAsync(group)).ShouldBe("old");

            long start = cluster.Time.GetTimestamp();
            (await ReadAsync(group)).ShouldBe("old");
            (cluster.Time.GetElapsedTime(start), _loads).ShouldBe((TimeSpan.Zero, 2));
        });

    [Theory]
    [MemberData(nameof(LoaderPlaces))]
    public void A_load_that_gets_no_permit_has_not_failed(bool inClient) => Run(inClient, async (cluster, group) =>
    {
        (_value, _latency) = ("new", 9_000);
        Task<CacheEntry?>[] others = [.. GroupCluster.CreateKeys(100)
            .Where(key => group.GetOwner(key) == group.GetOwner("pine"))
            .Take(Limit)
            .Select(key => group.GetAsync(key).AsTask())];
        await group.SoftPurgeAsync("pine");

        (await ReadAsync(group)).ShouldBe("Busy");
        await Task.WhenAll(others);

        (await ReadAsync(group)).ShouldBe("new");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void More_keys_than_are_tracked_as_failing_keep_their_fallbacks() => Run(inClient: false, async (_, group) =>
    {
        CacheKey[] keys = GroupCluster.CreateKeys(9_000);
        _latency = 0;
        await group.GetManyAsync(keys);
        _value = null;
        foreach (CacheKey key in keys) await group.SoftPurgeAsync(key);

        (await group.GetManyAsync(keys)).Count(each => each.Error is not null).ShouldBe(0);
    });

    private static async Task<string> ReadAsync(CacheGroup group)
    {
        try
        {
            return ScriptedLoader.TextOf(await group.GetAsync("pine"));
        }
        catch (CacheException error)
        {
            return $"{error.Failure}";
        }
    }

    private void Run(bool inClient, Func<VirtualCluster, CacheGroup, Task> test)
    {
        VirtualCluster running = null!;
        VirtualCluster.Run(nodes: 2, !inClient ? AddGroup : _ => { }, async cluster =>
        {
            running = cluster;
            VirtualNode node = inClient ? await cluster.AddClientAsync(AddGroup) : cluster.Nodes[0];
            (await ReadAsync(node.GetGroup("loaded"))).ShouldBe("old");
            await test(cluster, node.GetGroup("loaded"));
        });

        void AddGroup(PinyonBuilder pinyon) => pinyon.AddGroup("loaded", group =>
        {
            group.MaxConcurrentLoads = Limit;
            group.StaleIfError = TimeSpan.FromHours(1);
            group.Loader = async (_, _, _) =>
            {
                string? value = _value;
                _loads++;
                await running.AdvanceAsync(TimeSpan.FromMilliseconds(_latency));
                return value is null ? LoadResult.Failed("503") : ScriptedLoader.Text(value);
            };
        });
    }
}
