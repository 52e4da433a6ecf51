using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>A loader may block its thread, as a synchronous database driver does: only loads wait for it.</summary>
public sealed class BlockingLoaderTests : IDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly ManualResetEventSlim _mayGoOn = new();
    private int _blocked;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _mayGoOn.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public async Task Hundreds_of_blocking_loaders_do_not_starve_the_thread_pool(bool awaitsFirst)
    {
        const int loads = 800; // the thread pool would take a minute to grow to this size
        _loader.Script = (_, _) => awaitsFirst ? AwaitAndBlockAsync() : ValueTask.FromResult(Block());
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            UseHashTags = true,
            Loader = _loader.LoadAsync,
            MaxConcurrentLoads = loads,
        });
        CacheGroup owner = OwnerOf(cluster, "{t}");
        Task<CacheEntry?>[] asked =
            [.. Enumerable.Range(0, loads).Select(i => owner.GetAsync($"{{t}}{i}", Cancellation).AsTask())];
        try
        {
            await WhenBlockedAsync(loads);

            await Task.Run(() => { }, Cancellation).WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);
        }
        finally
        {
            _mayGoOn.Set();
        }

        (await Task.WhenAll(asked)).ShouldAllBe(entry => ScriptedLoader.TextOf(entry) == "nut");
    }

    [Fact]
    public async Task A_blocked_loader_keeps_its_permit_after_its_caller_times_out()
    {
        _loader.Script = (_, _) => ValueTask.FromResult(Block());
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            UseHashTags = true,
            Loader = _loader.LoadAsync,
            LoadTimeout = TimeSpan.FromSeconds(1),
            MaxConcurrentLoads = 1,
        });
        CacheGroup owner = OwnerOf(cluster, "{t}");
        Task<CacheEntry?> blocked = owner.GetAsync("{t}1", Cancellation).AsTask();
        await WhenBlockedAsync(1);
        Task<CacheEntry?> queued = owner.GetAsync("{t}2", Cancellation).AsTask();

        cluster.Time.Advance(TimeSpan.FromSeconds(1.1));
        (await Should.ThrowAsync<CacheException>(blocked)).Failure.ShouldBe(CacheFailure.TimedOut);
        cluster.Time.Advance(TimeSpan.FromSeconds(2));

        (await Should.ThrowAsync<CacheException>(queued)).Failure.ShouldBe(CacheFailure.Busy);
        _loader.Calls.Count.ShouldBe(1);
        _mayGoOn.Set();
        ScriptedLoader.TextOf(await owner.GetAsync("{t}3", Cancellation)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_loader_that_blocks_on_its_own_async_work_does_not_deadlock()
    {
        _mayGoOn.Set();
        _loader.Script = (_, _) => ValueTask.FromResult(AwaitAndBlockAsync().AsTask().GetAwaiter().GetResult());
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            UseHashTags = true,
            Loader = _loader.LoadAsync,
            MaxConcurrentLoads = 1,
        });

        Task<CacheEntry?> asked = OwnerOf(cluster, "pine").GetAsync("pine", Cancellation).AsTask();

        ScriptedLoader.TextOf(await asked.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_loader_that_blocks_after_many_quick_loads_delays_no_other_load()
    {
        // While loaders are quick, one thread runs them one after another.
        _loader.Script = (key, _) => ValueTask.FromResult(key == "{t}blocks" ? Block() : ScriptedLoader.Text("nut"));
        await using var cluster = TestCluster.With(
            new GroupOptions { Name = "default", UseHashTags = true, Loader = _loader.LoadAsync });
        CacheGroup owner = OwnerOf(cluster, "{t}");
        for (int i = 0; i < 100; i++) await owner.GetAsync($"{{t}}{i}", Cancellation);

        Task<CacheEntry?>[] asked = [.. new[] { "{t}blocks", "{t}next", "{t}last" }
            .Select(key => owner.GetAsync(key, Cancellation).AsTask())];
        try
        {
            CacheEntry?[] others = await Task.WhenAll(asked[1..]).WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

            others.ShouldAllBe(entry => ScriptedLoader.TextOf(entry) == "nut");
            asked[0].IsCompleted.ShouldBeFalse();
        }
        finally
        {
            _mayGoOn.Set();
        }

        ScriptedLoader.TextOf(await asked[0]).ShouldBe("nut");
    }

    [Fact]
    public async Task A_caller_that_blocks_after_receiving_its_value_holds_no_load_permit()
    {
        _loader.Hold();
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            UseHashTags = true,
            Loader = _loader.LoadAsync,
            MaxConcurrentLoads = 1,
        });
        CacheGroup owner = OwnerOf(cluster, "{t}");
        var blocking = Task.Run(() => GetAndBlockAsync(owner), Cancellation);
        await _loader.WhenCalledAsync(Cancellation);
        _loader.Release(ScriptedLoader.Text("nut"));
        await WhenBlockedAsync(1);

        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut"));
        try
        {
            CacheEntry? other = await owner.GetAsync("{t}2", Cancellation).AsTask()
                .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

            ScriptedLoader.TextOf(other).ShouldBe("nut");
            blocking.IsCompleted.ShouldBeFalse();
        }
        finally
        {
            _mayGoOn.Set();
        }

        await blocking;
    }

    private async Task GetAndBlockAsync(CacheGroup group)
    {
        await group.GetAsync("{t}1", Cancellation);
        Block();
    }

    private static CacheGroup OwnerOf(TestCluster cluster, string key) =>
        cluster[cluster["a"].GetGroup("default").GetOwner(key).Name].GetGroup("default");

    private LoadResult Block()
    {
        Interlocked.Increment(ref _blocked);
        _mayGoOn.Wait(Cancellation);
        return ScriptedLoader.Text("nut");
    }

    private async ValueTask<LoadResult> AwaitAndBlockAsync()
    {
        await Task.Yield();
        return Block();
    }

    private async Task WhenBlockedAsync(int count)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        limit.CancelAfter(ScriptedLoader.WaitTimeout);
        while (Volatile.Read(ref _blocked) < count)
        {
            limit.Token.ThrowIfCancellationRequested();
            await Task.Yield();
        }
    }
}
