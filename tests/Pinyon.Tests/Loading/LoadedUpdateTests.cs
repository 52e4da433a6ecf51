using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>Tests updates in a group with a loader, of keys that are loaded, being loaded, or missing.</summary>
public sealed class LoadedUpdateTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public LoadedUpdateTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = PinyonNodeOptions.DefaultGroup,
        Loader = _loader.LoadAsync,
        TimeToLive = TimeSpan.FromSeconds(100),
        RefreshAfter = TimeSpan.FromSeconds(50),
        NotFoundTimeToLive = TimeSpan.FromSeconds(100),
        StaleIfError = TimeSpan.FromSeconds(30),
        JitterRatio = 0,
    });

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task An_incremented_loaded_value_keeps_its_time_to_live_and_is_not_refreshed()
    {
        await LoadAsync(ScriptedLoader.Text("41"));

        (await On('b').IncrementAsync("pine", cancellationToken: Cancellation)).ShouldBe(42);

        _cluster.Time.Advance(TimeSpan.FromSeconds(60));
        CacheEntry entry = (await On('a').GetAsync("pine", Cancellation)).ShouldNotBeNull();
        (ScriptedLoader.TextOf(entry), entry.TimeToLive).ShouldBe(("42", TimeSpan.FromSeconds(40)));
        _loader.Calls.Count.ShouldBe(1);
        _cluster.Time.Advance(TimeSpan.FromSeconds(41));
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull("stale-if-error does not apply");
    }

    [Theory]
    [InlineData(500, 2)] // the refresh is still due after 50 s
    [InlineData(52, 2)]
    [InlineData(40, 1)] // the entry expires first
    public async Task A_loaded_entry_is_still_refreshed_if_its_new_expiration_is_late_enough(int seconds, int loads)
    {
        await LoadAsync(ScriptedLoader.Text("nut"));

        (await On('b').ExpireAsync("pine", TimeSpan.FromSeconds(seconds), Cancellation)).ShouldBeTrue();

        CacheEntry entry = (await On('a').GetAsync("pine", Cancellation)).ShouldNotBeNull();
        entry.TimeToLive.ShouldBe(TimeSpan.FromSeconds(seconds));
        _loader.Hold();
        _cluster.Time.Advance(TimeSpan.FromSeconds(51));
        (await On('a').GetIfPresentAsync("pine", Cancellation) is null).ShouldBe(seconds < 51);
        if (loads > 1)
        {
            await _loader.WhenCalledAsync(Cancellation);
            _loader.Release(ScriptedLoader.Text("new"));
        }

        _loader.Calls.Count.ShouldBe(loads);
    }

    [Fact]
    public async Task Persisting_a_loaded_entry_removes_its_expiration()
    {
        await LoadAsync(ScriptedLoader.Text("nut"));

        (await On('b').ExpireAsync("pine", ExpirationChange.Never, Cancellation)).ShouldBeTrue();

        (await On('a').GetAsync("pine", Cancellation)).ShouldNotBeNull().TimeToLive.ShouldBeNull();
    }

    [Fact]
    public async Task Incrementing_a_negative_cache_entry_creates_an_entry()
    {
        await LoadAsync(LoadResult.NotFound);

        (await On('b').IncrementAsync("pine", 5, cancellationToken: Cancellation)).ShouldBe(5);
        (await On('c').RemoveAsync("pine", Cancellation)).ShouldBeTrue();

        (await On('a').TouchAsync("pine", Cancellation)).ShouldBeNull();
        _loader.Calls.Count.ShouldBe(1, "updates load nothing");
    }

    [Fact]
    public async Task An_update_during_a_load_wins_over_the_loaded_value()
    {
        _loader.Hold();
        Task<CacheEntry?> get = On('a').GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);

        (await On('b').IncrementAsync("pine", 5, cancellationToken: Cancellation)).ShouldBe(5);
        _loader.Release(ScriptedLoader.Text("old"));

        ScriptedLoader.TextOf(await get).ShouldBe("old", "it came before");
        ScriptedLoader.TextOf(await On('c').GetAsync("pine", Cancellation)).ShouldBe("5");
    }

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup(PinyonNodeOptions.DefaultGroup);

    private async Task LoadAsync(LoadResult result)
    {
        _loader.Script = (_, _) => ValueTask.FromResult(result);
        await On('a').GetAsync("pine", Cancellation);
        await _loader.WhenCalledAsync(Cancellation);
    }
}
