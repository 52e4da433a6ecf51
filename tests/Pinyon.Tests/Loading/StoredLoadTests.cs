using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>A load result is stored with its own options, or else with the group's options.</summary>
public sealed class StoredLoadTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public StoredLoadTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _loader.LoadAsync,
        TimeToLive = TimeSpan.FromSeconds(100),
        NotFoundTimeToLive = TimeSpan.FromSeconds(4),
        JitterRatio = 0,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_load_result_is_stored_with_its_own_time_to_live_and_flags()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut") with
        {
            TimeToLive = TimeSpan.FromSeconds(10),
            Flags = 7,
        });
        CacheEntry first = (await On('a').GetAsync("pine", Cancellation)).ShouldNotBeNull();
        first.TimeToLive.ShouldBe(TimeSpan.FromSeconds(10));
        first.Flags.ShouldBe(7u);

        _cluster.Time.Advance(TimeSpan.FromSeconds(4));
        CacheEntry second = (await On('b').GetAsync("pine", Cancellation)).ShouldNotBeNull();
        second.TimeToLive.ShouldBe(TimeSpan.FromSeconds(6));
        second.Version.ShouldBe(first.Version);

        _cluster.Time.Advance(TimeSpan.FromSeconds(6));
        await On('c').GetAsync("pine", Cancellation);
        _loader.Calls.Count.ShouldBe(2);
    }

    [Fact]
    public async Task A_load_without_a_time_to_live_uses_the_group_default()
    {
        (await On('a').GetAsync("pine", Cancellation))!.Value.TimeToLive.ShouldBe(TimeSpan.FromSeconds(100));
        _cluster.Time.Advance(TimeSpan.FromSeconds(100));
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task A_set_without_a_time_to_live_uses_the_group_default()
    {
        await On('a').SetAsync("pine", new CacheValue("nut"u8.ToArray()), Cancellation);
        (await On('b').GetIfPresentAsync("pine", Cancellation))!.Value.TimeToLive.ShouldBe(TimeSpan.FromSeconds(100));
    }

    [Fact]
    public async Task A_NotFound_result_is_cached_for_its_own_time_to_live()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.NotFound);
        foreach (char node in "abcabc")
        {
            (await On(node).GetAsync("pine", Cancellation)).ShouldBeNull();
        }

        _loader.Calls.Count.ShouldBe(1);
        _cluster.Time.Advance(TimeSpan.FromSeconds(4));
        (await On('a').GetAsync("pine", Cancellation)).ShouldBeNull();
        _loader.Calls.Count.ShouldBe(2);
    }

    [Fact]
    public async Task A_negative_cache_entry_counts_as_missing_for_conditions_and_removals()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.NotFound);
        await On('a').GetAsync("pine", Cancellation);

        (await On('b').RemoveAsync("pine", Cancellation)).ShouldBeFalse();
        await On('a').GetAsync("pine", Cancellation);
        SetResult present = await On('b').TrySetAsync("pine", Nut, WriteCondition.IfPresent, Cancellation);
        SetResult absent = await On('b').TrySetAsync("pine", Nut, WriteCondition.IfAbsent, Cancellation);

        present.ShouldBe(new SetResult { IsStored = false, Version = 0 });
        absent.IsStored.ShouldBeTrue();
        ScriptedLoader.TextOf(await On('c').GetAsync("pine", Cancellation)).ShouldBe("nut");
    }

    [Fact]
    public async Task An_uncacheable_load_result_is_returned_but_not_stored()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut") with { IsCacheable = false });

        for (int i = 1; i <= 2; i++)
        {
            ScriptedLoader.TextOf(await On('a').GetAsync("pine", Cancellation)).ShouldBe("nut");
            _loader.Calls.Count.ShouldBe(i);
        }
    }

    [Fact]
    public async Task A_load_result_too_large_for_the_store_is_returned_but_not_stored()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.Found(new byte[20 << 20]));

        (await On('a').GetAsync("pine", Cancellation))!.Value.Bytes.Length.ShouldBe(20 << 20);
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task An_invalid_loader_result_fails_the_load()
    {
        LoadResult[] nonsense =
        [
            ScriptedLoader.Text("nut") with { TimeToLive = TimeSpan.Zero },
            ScriptedLoader.Text("nut") with { TimeToIdle = TimeSpan.FromSeconds(-1) },
            ScriptedLoader.Text("nut") with { Tags = [""] },
            ScriptedLoader.Text("nut") with { Tags = [new string('t', 256)] },
            ScriptedLoader.Text("nut") with { Tags = ["user:\ud83d"] },
            ScriptedLoader.Text("nut") with { Tags = [.. Enumerable.Repeat("t", 17)] },
            ScriptedLoader.Text("nut") with { Tags = null! },
            LoadResult.Failed("down"),
        ];
        foreach (LoadResult result in nonsense)
        {
            _loader.Script = (_, _) => ValueTask.FromResult(result);
            (await Should.ThrowAsync<CacheException>(async () => await On('a').GetAsync("pine", Cancellation)))
                .Failure.ShouldBe(CacheFailure.LoadFailed);
        }
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static CacheValue Nut => new("nut"u8.ToArray());

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
