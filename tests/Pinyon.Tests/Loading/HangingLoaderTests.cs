using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>A loader that hangs fails its own callers in time and affects no others.</summary>
public sealed class HangingLoaderTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly List<TestCluster> _clusters = [];

    public async ValueTask DisposeAsync()
    {
        foreach (TestCluster cluster in _clusters)
        {
            await cluster.DisposeAsync();
        }
    }

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [InlineData('c')]
    public async Task A_hanging_load_times_out_its_caller_and_is_replaced_after_the_load_timeout(char node)
    {
        TestCluster cluster = Start(loadTimeout: TimeSpan.FromSeconds(3));
        CacheGroup group = cluster[$"{node}"].GetGroup("default");
        _loader.Hold();
        Task<CacheEntry?> asked = group.GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut"));
        ScriptedLoader.TextOf(await group.GetAsync("oak", Cancellation)).ShouldBe("nut");

        cluster.Time.Advance(TimeSpan.FromSeconds(3.1));

        (await Should.ThrowAsync<CacheException>(WithinTimeout(asked))).Failure.ShouldBe(CacheFailure.TimedOut);
        ScriptedLoader.TextOf(await group.GetAsync("pine", Cancellation)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_hanging_load_is_cancelled_and_frees_its_permit_at_the_load_timeout()
    {
        TestCluster cluster = Start(new GroupOptions
        {
            Name = "default",
            Loader = _loader.LoadAsync,
            LoadTimeout = TimeSpan.FromSeconds(1),
            MaxConcurrentLoads = 1,
        });
        CacheGroup owner = cluster[cluster["a"].GetGroup("default").GetOwner("{t}").Name].GetGroup("default");
        _loader.Hold();
        Task<CacheEntry?> hanging = owner.GetAsync("{t}1", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);
        Task<CacheEntry?> queued = owner.GetAsync("{t}2", Cancellation).AsTask();

        cluster.Time.Advance(TimeSpan.FromSeconds(1.1));

        (await Should.ThrowAsync<CacheException>(WithinTimeout(hanging))).Failure.ShouldBe(CacheFailure.TimedOut);
        await _loader.WhenCalledAsync(Cancellation);
        _loader.Release(ScriptedLoader.Text("too late"));
        _loader.Release(ScriptedLoader.Text("nut"));
        ScriptedLoader.TextOf(await queued).ShouldBe("nut");
        (await owner.GetIfPresentAsync("{t}1", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task Callers_beyond_the_load_limit_queue_or_fail_as_busy()
    {
        TestCluster cluster = Start(new GroupOptions
        {
            Name = "default",
            Loader = _loader.LoadAsync,
            MaxConcurrentLoads = 1,
        });
        CacheGroup[] groups = [.. "abc".Select(node => cluster[$"{node}"].GetGroup("default"))];
        CacheGroup owner = cluster[cluster["a"].GetGroup("default").GetOwner("{t}").Name].GetGroup("default");
        _loader.Hold();
        Task<CacheEntry?> first = owner.GetAsync("{t}first", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);
        Task<CacheEntry?>[] waiting =
            [.. groups.Select((group, i) => group.GetAsync($"{{t}}{i}", Cancellation).AsTask())];

        cluster.Time.Advance(TimeSpan.FromSeconds(3.1));

        foreach (Task<CacheEntry?> each in waiting)
        {
            (await Should.ThrowAsync<CacheException>(WithinTimeout(each))).Failure.ShouldBe(CacheFailure.Busy);
        }

        _loader.Calls.Count.ShouldBe(1);
        _loader.Release(ScriptedLoader.Text("nut"));
        ScriptedLoader.TextOf(await WithinTimeout(first)).ShouldBe("nut");
    }

    [Fact]
    public async Task GetMany_returns_the_other_keys_when_one_load_hangs()
    {
        TestCluster cluster = Start(loadTimeout: TimeSpan.FromSeconds(2.9));
        _loader.Script = (key, _) => key == "{t}hangs"
            ? new ValueTask<LoadResult>(new TaskCompletionSource<LoadResult>().Task)
            : ValueTask.FromResult(ScriptedLoader.Text("nut"));
        char asking = "abc".First(node => cluster["a"].GetGroup("default").GetOwner("{t}").Name != $"{node}");
        Task<IReadOnlyList<BatchGetResult>> asked = cluster[$"{asking}"].GetGroup("default")
            .GetManyAsync(["{t}1", "{t}hangs", "{t}2"], Cancellation).AsTask();
        for (int i = 0; i < 3; i++)
        {
            await _loader.WhenCalledAsync(Cancellation);
        }

        CacheGroup owner = cluster[cluster["a"].GetGroup("default").GetOwner("{t}").Name].GetGroup("default");
        while (owner.Statistics.LocalLoads < 2)
        {
            await Task.Yield();
        }

        // Existing keys are answered before the caller gives up.
        cluster.Time.Advance(TimeSpan.FromSeconds(2.95));

        IReadOnlyList<BatchGetResult> found = await asked;
        ScriptedLoader.TextOf(found[0].Entry).ShouldBe("nut");
        found[1].Error!.Failure.ShouldBe(CacheFailure.TimedOut);
        ScriptedLoader.TextOf(found[2].Entry).ShouldBe("nut");
    }

    [Fact]
    public async Task The_caller_times_out_normally_if_the_loader_has_a_throwing_cancellation_callback()
    {
        TestCluster cluster = Start(loadTimeout: TimeSpan.FromSeconds(3));
        _loader.Script = (_, token) =>
        {
            token.Register(() => throw new InvalidOperationException("from a callback"));
            return new ValueTask<LoadResult>(new TaskCompletionSource<LoadResult>().Task);
        };
        CacheGroup owner = cluster[cluster["a"].GetOwner("pine").Name].GetGroup("default");
        Task<CacheEntry?> asked = owner.GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);

        cluster.Time.Advance(TimeSpan.FromSeconds(3.1));

        (await Should.ThrowAsync<CacheException>(WithinTimeout(asked))).Failure.ShouldBe(CacheFailure.TimedOut);
    }

    [Fact]
    public async Task Disposing_a_node_does_not_wait_for_a_hanging_loader()
    {
        var cluster = TestCluster.With(new GroupOptions { Name = "default", Loader = _loader.LoadAsync });
        CacheGroup owner = cluster[cluster["a"].GetOwner("pine").Name].GetGroup("default");
        _loader.Hold();
        Task<CacheEntry?> asked = owner.GetAsync("pine", Cancellation).AsTask();
        await _loader.WhenCalledAsync(Cancellation);

        await cluster.DisposeAsync();

        (await Should.ThrowAsync<CacheException>(WithinTimeout(asked))).Failure.ShouldBe(CacheFailure.TimedOut);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static Task<CacheEntry?> WithinTimeout(Task<CacheEntry?> asked) =>
        asked.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

    private TestCluster Start(TimeSpan loadTimeout) =>
        Start(new GroupOptions { Name = "default", Loader = _loader.LoadAsync, LoadTimeout = loadTimeout });

    private TestCluster Start(GroupOptions options)
    {
        options.UseHashTags = true;
        var cluster = TestCluster.With(options);
        _clusters.Add(cluster);
        return cluster;
    }
}
