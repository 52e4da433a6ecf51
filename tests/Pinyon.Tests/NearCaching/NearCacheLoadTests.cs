using Pinyon.Messages;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// A load does not wait for lease holders, but still invalidates the near-cache entries of the value that it replaces.
/// </summary>
public sealed class NearCacheLoadTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly NearCacheCluster _cluster;

    public NearCacheLoadTests() => _cluster = new NearCacheCluster(new GroupOptions
    {
        Name = PinyonNodeOptions.DefaultGroup,
        NearCacheMinReadsPerSecond = 0,
        Loader = _loader.LoadAsync,
        Eviction = EvictionPolicyKind.Lru,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("two")]
    [InlineData(null)]
    public async Task Reloading_an_evicted_entry_invalidates_its_near_cache_copies(string? text)
    {
        await LoadAsync("one");
        await _cluster.NearCacheAsync('b');
        await EvictAsync();
        (await _cluster.GetAsync('b')).ShouldBe("one", "eviction does not invalidate near-cache entries");

        await LoadAsync(text);

        (await _cluster.GetAsync('b')).ShouldBe(text);
        _cluster.Calls('b', PeerOperation.Invalidate).ShouldBe(1);
        _cluster.Calls('c', PeerOperation.Invalidate).ShouldBe(0);
    }

    [Fact]
    public async Task A_load_also_invalidates_a_near_cache_grant_in_flight()
    {
        await LoadAsync("one");
        TaskCompletionSource answer = _cluster.HoldReplies(PeerOperation.Get);
        Task<string?> get = _cluster.GetAsync('b');
        await EvictAsync();

        await LoadAsync("two");
        answer.SetResult();

        (await get).ShouldBe("one");
        (await _cluster.GetAsync('b')).ShouldBe("two");
    }

    [Fact]
    public async Task A_load_lets_the_lease_of_an_unreachable_holder_expire_instead_of_waiting()
    {
        await LoadAsync("one");
        await _cluster.NearCacheAsync('b');
        await EvictAsync();
        _cluster.HoldRequests(PeerOperation.Invalidate);

        await LoadAsync("two");

        (await _cluster.GetAsync('a')).ShouldBe("two");
        (await _cluster.GetAsync('b')).ShouldBe("one");
        await ReadForAsync(400);
        while (_cluster['a'].Statistics.LeaseWaits == 0)
        {
            await Task.Yield(); // the owner gives up on the lease holder on another thread, in real time
        }

        await ReadForAsync(1400);
        (await _cluster.GetAsync('b')).ShouldBe("two");
    }

    [Fact]
    public async Task An_unanswered_invalidation_after_a_load_does_not_block_shutdown()
    {
        await LoadAsync("one");
        await _cluster.NearCacheAsync('b');
        await EvictAsync();
        _cluster.HoldRequests(PeerOperation.Invalidate);
        await LoadAsync("two");

        await _cluster['a'].DisposeAsync().AsTask().WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private async Task LoadAsync(string? text)
    {
        _loader.Script = (_, _) => ValueTask.FromResult(text is null ? LoadResult.NotFound : ScriptedLoader.Text(text));
        CacheEntry? loaded = await _cluster.On('a').GetAsync(_cluster.Key, Cancellation);
        (loaded is null ? null : ScriptedLoader.TextOf(loaded)).ShouldBe(text);
    }

    /// <summary>
    /// Reads the near-cache entry continuously, so that its lease is renewed as long as the owner allows it.
    /// </summary>
    private async Task ReadForAsync(int milliseconds)
    {
        for (int i = 0; i < milliseconds; i += 100)
        {
            await _cluster.GetAsync('b');
            _cluster.Advance(100);
        }
    }

    /// <summary>Writes three times as much to the owner as it can hold.</summary>
    private async Task EvictAsync()
    {
        var value = new CacheValue(new byte[10_000]);
        BatchWrite[] values = [.. TestCluster.KeysOf(_cluster['a'], "a").Take(1200)
            .Select(key => new BatchWrite(key, value))];
        (await _cluster.On('a').SetManyAsync(values, Cancellation)).ShouldAllBe(result => result.IsStored);
        (await _cluster.GetAsync('a')).ShouldBeNull();
    }
}
