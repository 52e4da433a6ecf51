using Pinyon.Messages;

namespace Pinyon.Tests.NearCaching;

/// <summary>An update invalidates near-cache entries before it is applied, like every write.</summary>
public sealed class NearCacheUpdateTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    public static TheoryData<string> Updates => ["increment", "expire", "persist"];

    [Theory]
    [MemberData(nameof(Updates))]
    public async Task An_update_invalidates_near_caches_before_it_is_acknowledged(string update)
    {
        await _cluster.SetAsync('a', "41", TimeSpan.FromSeconds(60));
        await _cluster.NearCacheAsync('b');
        await _cluster.NearCacheAsync('c');

        await UpdateAsync(update);

        (_cluster.IsNearCached('b'), _cluster.IsNearCached('c')).ShouldBe((false, false));
        (await _cluster.GetAsync('b')).ShouldBe(update is "increment" ? "42" : "41");
    }

    [Fact]
    public async Task A_lease_holder_honors_a_changed_expiration_of_a_near_cached_key()
    {
        await _cluster.SetAsync('a', "41");
        await _cluster.NearCacheAsync('b');

        await _cluster.On('c').ExpireAsync(_cluster.Key, TimeSpan.FromMilliseconds(300), Cancellation);
        (await _cluster.GetAsync('b')).ShouldBe("41");
        _cluster.Advance(301);

        (await _cluster.GetAsync('b')).ShouldBeNull();
    }

    [Fact]
    public async Task An_update_keeps_the_hot_mark_of_a_key()
    {
        await using var cluster = new NearCacheCluster(
            new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, NearCacheMinReadsPerSecond = 1_000_000 });
        await cluster.On('a').SetAsync(cluster.Key, new CacheValue("41"u8.ToArray()) { IsHot = true }, Cancellation);

        await cluster.On('b').IncrementAsync(cluster.Key, cancellationToken: Cancellation);

        (await cluster.On('b').ExplainAsync(cluster.Key, Cancellation)).IsHot.ShouldBeTrue();
        await cluster.On('b').SetAsync(cluster.Key, new CacheValue("1"u8.ToArray()), Cancellation);
        (await cluster.On('b').ExplainAsync(cluster.Key, Cancellation)).IsHot.ShouldBeFalse();
    }

    [Fact]
    public async Task Touching_a_near_cached_key_calls_its_owner()
    {
        await _cluster.SetAsync('a', "41");
        await _cluster.NearCacheAsync('b');

        await _cluster.On('b').TouchAsync(_cluster.Key, Cancellation);

        _cluster.Calls('a', PeerOperation.Touch).ShouldBe(1);
        _cluster.IsNearCached('b').ShouldBeTrue();
    }

    private async Task UpdateAsync(string update)
    {
        CacheGroup group = _cluster.On('c');
        switch (update)
        {
            case "increment":
                await group.IncrementAsync(_cluster.Key, cancellationToken: Cancellation);
                break;
            case "expire":
                await group.ExpireAsync(_cluster.Key, TimeSpan.FromSeconds(9), Cancellation);
                break;
            default:
                await group.ExpireAsync(_cluster.Key, ExpirationChange.Never, Cancellation);
                break;
        }
    }
}
