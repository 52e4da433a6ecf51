using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>
/// An old value is served while one load refreshes it, and during the stale-if-error period if the load fails.
/// </summary>
public sealed class RefreshTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public RefreshTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _loader.LoadAsync,
        TimeToLive = TimeSpan.FromSeconds(100),
        RefreshAfter = TimeSpan.FromSeconds(50),
        StaleIfError = TimeSpan.FromSeconds(30),
        JitterRatio = 0,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_refresh_loads_once_and_serves_the_old_value_meanwhile()
    {
        await LoadAsync("first");
        _loader.Hold();
        _cluster.Time.Advance(TimeSpan.FromSeconds(51));

        foreach (char node in "abcabc")
        {
            ScriptedLoader.TextOf(await On(node).GetAsync("pine", Cancellation)).ShouldBe("first");
        }

        await _loader.WhenCalledAsync(Cancellation);
        _loader.Calls.Count.ShouldBe(2);
        await ReleaseAsync(ScriptedLoader.Text("second"));
        CacheEntry second = (await On('b').GetAsync("pine", Cancellation)).ShouldNotBeNull();
        ScriptedLoader.TextOf(second).ShouldBe("second");
        second.TimeToLive.ShouldBe(TimeSpan.FromSeconds(100));
    }

    [Fact]
    public async Task A_read_before_the_refresh_is_due_starts_no_load()
    {
        await LoadAsync("first");
        _cluster.Time.Advance(TimeSpan.FromSeconds(49));

        await On('a').GetAsync("pine", Cancellation);

        _loader.Calls.Count.ShouldBe(1);
        Owner.Statistics.LoadsDeduplicated.ShouldBe(1);
    }

    [Fact]
    public async Task A_failed_refresh_is_retried_a_second_later()
    {
        await LoadAsync("first");
        _loader.Hold();
        _cluster.Time.Advance(TimeSpan.FromSeconds(51));
        await On('a').GetAsync("pine", Cancellation);
        await _loader.WhenCalledAsync(Cancellation);
        await ReleaseAsync(LoadResult.Failed("down"));

        ScriptedLoader.TextOf(await On('a').GetAsync("pine", Cancellation)).ShouldBe("first");
        Owner.Statistics.LoadsDeduplicated.ShouldBe(2);

        _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        ScriptedLoader.TextOf(await On('a').GetAsync("pine", Cancellation)).ShouldBe("first");
        Owner.Statistics.LoadsDeduplicated.ShouldBe(3);
    }

    [Fact]
    public async Task A_refresh_that_finds_nothing_invalidates_the_old_value()
    {
        await LoadAsync("first");
        _loader.Hold();
        _cluster.Time.Advance(TimeSpan.FromSeconds(51));
        await On('a').GetAsync("pine", Cancellation);
        await _loader.WhenCalledAsync(Cancellation);
        await ReleaseAsync(LoadResult.NotFound);

        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task StaleIfError_serves_the_old_value_for_a_limited_time_while_loads_fail()
    {
        await LoadAsync("first");
        _cluster.Time.Advance(TimeSpan.FromSeconds(101));
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
        _loader.Script = (_, _) => throw new InvalidOperationException("down");

        foreach (char node in "abc")
        {
            ScriptedLoader.TextOf(await On(node).GetAsync("pine", Cancellation)).ShouldBe("first");
        }

        _loader.Calls.Count.ShouldBe(2);
        _cluster.Time.Advance(TimeSpan.FromSeconds(29));
        (await Should.ThrowAsync<CacheException>(async () => await On('a').GetAsync("pine", Cancellation)))
            .Failure.ShouldBe(CacheFailure.LoadFailed);
    }

    [Fact]
    public async Task StaleIfError_serves_the_new_value_when_the_load_succeeds()
    {
        await LoadAsync("first");
        _cluster.Time.Advance(TimeSpan.FromSeconds(101));

        await LoadAsync("second");
    }

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [InlineData('c')]
    public async Task StaleIfError_serves_the_old_value_at_the_deadline_when_the_load_hangs(char node)
    {
        await LoadAsync("first");
        _cluster.Time.Advance(TimeSpan.FromSeconds(101));
        _loader.Hold();
        Task<CacheEntry?> asked = On(node).GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);

        _cluster.Time.Advance(TimeSpan.FromSeconds(3));

        ScriptedLoader.TextOf(await asked).ShouldBe("first");
        (await asked).ShouldNotBeNull().IsStale.ShouldBeTrue();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup Owner => _cluster[_cluster["a"].GetOwner("pine").Name].GetGroup("default");

    private async Task LoadAsync(string text)
    {
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text(text));
        ScriptedLoader.TextOf(await On('a').GetAsync("pine", Cancellation)).ShouldBe(text);
        await _loader.WhenCalledAsync(Cancellation);
    }

    // No caller waits for a refresh; one that misses joins it.
    private async Task ReleaseAsync(LoadResult result)
    {
        GroupStatistics before = Owner.Statistics;
        _loader.Release(result);
        while (Owner.Statistics is var now
            && now.LocalLoads + now.LocalLoadErrors == before.LocalLoads + before.LocalLoadErrors)
        {
            await Task.Yield();
        }
    }

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
