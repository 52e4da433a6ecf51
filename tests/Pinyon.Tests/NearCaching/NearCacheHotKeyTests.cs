using Pinyon.Messages;

namespace Pinyon.Tests.NearCaching;

/// <summary>Only keys that are hot at their owner are near-cached.</summary>
public sealed class NearCacheHotKeyTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new(new GroupOptions { Name = PinyonNodeOptions.DefaultGroup });

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Only_frequently_read_keys_are_near_cached()
    {
        CacheKey cold = _cluster.KeyOf("cold");
        await _cluster.SetAsync('a', "hot");
        await _cluster.SetAsync('a', "cold", key: cold);
        for (int i = 0; i < 5000; i++)
        {
            await _cluster.GetAsync('b');
            _cluster.Advance(1);
        }

        await _cluster.GetAsync('b', cold);

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue();
        (await _cluster.ServesFromNearCacheAsync('b', cold)).ShouldBeFalse();
        _cluster.Calls('a', PeerOperation.Get).ShouldBeLessThan(3000, "near-cached after a second or two");
        _cluster.NearCacheStatisticsOf('b').Entries.ShouldBe(1);
        _cluster.NearCacheStatisticsOf('b').Hits.ShouldBeGreaterThan(2000);
        _cluster.NearCacheStatisticsOf('b').Gets.ShouldBeGreaterThanOrEqualTo(_cluster.NearCacheStatisticsOf('b').Hits);
        _cluster.NearCacheStatisticsOf('a').Granted.ShouldBe(1);
    }

    [Fact]
    public async Task A_key_marked_hot_by_its_writer_is_near_cached_immediately()
    {
        CacheKey cold = _cluster.KeyOf("cold");
        await _cluster.On('c').SetAsync(_cluster.Key, new CacheValue("hot"u8.ToArray()) { IsHot = true }, Cancellation);
        await _cluster.SetAsync('c', "cold", key: cold);

        await _cluster.NearCacheAsync('b');
        await _cluster.GetAsync('b', cold);

        (await _cluster.ServesFromNearCacheAsync('b', cold)).ShouldBeFalse();
        (await _cluster.On('c').ExplainAsync(_cluster.Key, Cancellation)).IsHot.ShouldBeTrue();
        (await _cluster.On('c').ExplainAsync(cold, Cancellation)).IsHot.ShouldBeFalse();
    }

    [Fact]
    public async Task A_hot_mark_lasts_until_the_next_successful_write_without_the_mark()
    {
        var marked = new CacheValue("hot"u8.ToArray()) { IsHot = true };
        await _cluster.On('c').SetAsync(_cluster.Key, marked, Cancellation);
        await _cluster.On('c').TrySetAsync(
            _cluster.Key, new CacheValue("not kept"u8.ToArray()), WriteCondition.IfAbsent, Cancellation);
        (await _cluster.On('b').ExplainAsync(_cluster.Key, Cancellation)).IsHot.ShouldBeTrue();

        await _cluster.SetAsync('b', "cold");

        (await _cluster.On('b').ExplainAsync(_cluster.Key, Cancellation)).IsHot.ShouldBeFalse();
    }

    [Fact]
    public async Task A_hot_key_is_not_near_cached_when_the_near_cache_is_disabled()
    {
        await using var cluster = new NearCacheCluster(
            new GroupOptions
            {
                Name = PinyonNodeOptions.DefaultGroup,
                NearCacheMinReadsPerSecond = 0,
                EnableNearCache = false,
            });
        await cluster.SetAsync('a', "v");
        await cluster.GetAsync('b');

        (await cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse();
        cluster.NearCacheStatisticsOf('b').ShouldBe(default);
        KeyExplanation explanation = await cluster.On('b').ExplainAsync(cluster.Key, Cancellation);
        explanation.IsHot.ShouldBeTrue("the key would be near-cached");
    }
}
