using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>
/// A write detaches the flight of its key. The flight's result is then returned only to earlier callers.
/// </summary>
public sealed class DetachedFlightTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public DetachedFlightTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _loader.LoadAsync,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_set_during_a_load_wins_over_the_loaded_value()
    {
        Task<CacheEntry?> before = await BeginLoadAsync();

        await On('b').SetAsync("pine", new CacheValue("set"u8.ToArray()), Cancellation);
        _loader.Release(ScriptedLoader.Text("old"));

        ScriptedLoader.TextOf(await before.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("old");
        ScriptedLoader.TextOf(await On('c').GetAsync("pine", Cancellation)).ShouldBe("set");
        _loader.Calls.Count.ShouldBe(1);
    }

    [Fact]
    public async Task A_set_during_a_load_prevents_storing_the_result_even_if_the_set_expires()
    {
        // Entry versions do not help here: the written entry is gone when the load completes.
        Task<CacheEntry?> before = await BeginLoadAsync();
        var brief = new CacheValue("set"u8.ToArray(), timeToLive: TimeSpan.FromSeconds(1));
        await On('b').SetAsync("pine", brief, Cancellation);
        _cluster.Time.Advance(TimeSpan.FromSeconds(2));

        Task<CacheEntry?> after = On('c').GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);
        _loader.Release(ScriptedLoader.Text("old"));

        ScriptedLoader.TextOf(await before.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("old");
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
        _loader.Release(ScriptedLoader.Text("new"));
        ScriptedLoader.TextOf(await after.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("new");
    }

    [Theory]
    [InlineData("remove")]
    [InlineData("clear")]
    [InlineData("remove by tag")]
    public async Task Reads_after_a_removal_never_get_the_result_of_an_earlier_load(string write)
    {
        Task<CacheEntry?> before = await BeginLoadAsync();

        await (write switch
        {
            "remove" => On('b').RemoveAsync("pine", Cancellation).AsTask(),
            "clear" => On('b').ClearAsync(Cancellation).AsTask(),
            _ => On('b').RemoveByTagAsync("tree", Cancellation).AsTask(),
        });
        Task<CacheEntry?> after = On('c').GetAsync("pine", Cancellation).AsTask();
        _loader.Release(ScriptedLoader.Text("old") with { Tags = ["tree"] });
        await _loader.WhenCalledAsync(Cancellation);

        ScriptedLoader.TextOf(await before.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("old");
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
        _loader.Release(ScriptedLoader.Text("new"));
        ScriptedLoader.TextOf(await after.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("new");
        ScriptedLoader.TextOf(await On('b').GetIfPresentAsync("pine", Cancellation)).ShouldBe("new");
    }

    [Fact]
    public async Task A_load_takes_its_version_when_it_starts()
    {
        Task<CacheEntry?> asked = await BeginLoadAsync();
        SetResult meanwhile = await On('b').TrySetAsync(
            "{pine}oak", new CacheValue("set"u8.ToArray()), WriteCondition.IfAbsent, Cancellation);

        _loader.Release(ScriptedLoader.Text("loaded"));

        ulong version = (await asked.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldNotBeNull().Version;
        version.ShouldBeLessThan(meanwhile.Version, "what was read at the origin may be that old");
        (await On('c').GetIfPresentAsync("pine", Cancellation)).ShouldNotBeNull().Version.ShouldBe(version);
    }

    [Fact]
    public async Task A_failed_conditional_write_does_not_discard_a_load_in_flight()
    {
        Task<CacheEntry?> before = await BeginLoadAsync();

        SetResult result = await On('b').TrySetAsync(
            "pine", new CacheValue("set"u8.ToArray()), WriteCondition.IfPresent, Cancellation);
        _loader.Release(ScriptedLoader.Text("loaded"));

        result.ShouldBe(new SetResult { IsStored = false, Version = 0 });
        await before;
        ScriptedLoader.TextOf(await On('c').GetIfPresentAsync("pine", Cancellation)).ShouldBe("loaded");
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private async Task<Task<CacheEntry?>> BeginLoadAsync()
    {
        _loader.Hold();
        Task<CacheEntry?> asked = On('a').GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);
        return asked;
    }

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
