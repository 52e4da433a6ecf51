using Pinyon.Messages;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>Tests the single-load guarantee: a missing key is loaded once, by its owner, for all callers.</summary>
public sealed class SingleFlightTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public SingleFlightTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _loader.LoadAsync,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Ten_thousand_callers_on_three_nodes_share_one_load()
    {
        _loader.Hold();
        Task<CacheEntry?>[][] asked = await Task.WhenAll("abc".Select(node => Task.Run(
            () => Enumerable.Range(0, node == 'a' ? 3334 : 3333)
                .Select(_ => On(node).GetAsync("pine", Cancellation).AsTask()).ToArray(),
            Cancellation)));
        await _loader.WhenCalledAsync(Cancellation);

        _loader.Release(ScriptedLoader.Text("nut"));
        CacheEntry?[] found = await Task.WhenAll(asked.SelectMany(tasks => tasks))
            .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

        found.Length.ShouldBe(10_000);
        found.ShouldAllBe(entry => ScriptedLoader.TextOf(entry) == "nut");
        _loader.Calls.Count.ShouldBe(1);
        GroupStatistics owner = Owner("pine").Statistics;
        (owner.Loads, owner.LoadsDeduplicated, owner.LocalLoads).ShouldBe((10_000, 1, 1));
    }

    [Fact]
    public async Task A_loaded_value_is_readable_through_every_node_without_reloading()
    {
        foreach (char node in "abcabc")
        {
            ScriptedLoader.TextOf(await On(node).GetAsync("pine", Cancellation)).ShouldBe("loaded");
        }

        _loader.Calls.Count.ShouldBe(1);
        "abc".Sum(node => On(node).Statistics.Store.Entries).ShouldBe(1);
    }

    [Fact]
    public async Task GetIfPresent_does_not_load_a_missing_key()
    {
        foreach (char node in "abc")
        {
            (await On(node).GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
        }

        _loader.Calls.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("Pinyon throws at once")]
    [InlineData("Pinyon throws later")]
    [InlineData("The loader returned null.")]
    public async Task A_loader_exception_reaches_every_waiter_and_the_next_read_loads_again(string message)
    {
        var release = new TaskCompletionSource();
        _loader.Script = async (_, _) =>
        {
            await release.Task;
            return message.StartsWith("Pinyon", StringComparison.Ordinal)
                ? throw new InvalidOperationException(message)
                : null!;
        };
        Task<CacheEntry?>[] asked = [.. "abcabc".Select(node => On(node).GetAsync("pine", Cancellation).AsTask())];
        release.SetResult();

        foreach (Task<CacheEntry?> each in asked)
        {
            CacheException error = await Should.ThrowAsync<CacheException>(
                each.WaitAsync(ScriptedLoader.WaitTimeout, Cancellation));
            error.Failure.ShouldBe(CacheFailure.LoadFailed);
            error.Message.ShouldBe(message);
        }

        _loader.Calls.Count.ShouldBe(1);
        Owner("pine").Statistics.LocalLoadErrors.ShouldBe(1);
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut"));
        ScriptedLoader.TextOf(await On('a').GetAsync("pine", Cancellation)).ShouldBe("nut");
    }

    [Fact]
    public async Task A_loader_that_throws_synchronously_fails_the_load()
    {
        _loader.Script = (_, _) => throw new InvalidOperationException("at once");

        foreach (char node in "abc")
        {
            CacheException error = await Should.ThrowAsync<CacheException>(
                async () => await On(node).GetAsync("pine", Cancellation));
            (error.Failure, error.Message).ShouldBe((CacheFailure.LoadFailed, "at once"));
        }
    }

    [Fact]
    public async Task A_loader_that_throws_is_not_retried_on_a_second_node()
    {
        _loader.Script = (_, _) => throw new InvalidOperationException("down");
        char asking = "abc".First(node => $"{node}" != OwnerOf("pine"));

        await Should.ThrowAsync<CacheException>(async () => await On(asking).GetAsync("pine", Cancellation));

        _loader.Calls.Count.ShouldBe(1);
        "abc".Sum(node => On(node).Statistics.LocalLoadErrors).ShouldBe(1);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(OwnerOf("pine")), PeerOperation.Load).ShouldBe(1);
    }

    [Fact]
    public async Task A_load_continues_for_other_callers_when_the_first_caller_cancels()
    {
        _loader.Hold();
        using var leaving = new CancellationTokenSource();
        foreach (char node in "abc")
        {
            Task<CacheEntry?> first = On(node).GetAsync($"{node}", leaving.Token).AsTask();
            await _loader.WhenCalledAsync(Cancellation);
        }

        Task<CacheEntry?>[] others = [.. "abc".Select(node => On(node).GetAsync($"{node}", Cancellation).AsTask())];
        await leaving.CancelAsync();
        foreach (char node in "abc")
        {
            _loader.Release(ScriptedLoader.Text("nut"));
        }

        CacheEntry?[] found = await Task.WhenAll(others).WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);
        found.ShouldAllBe(entry => ScriptedLoader.TextOf(entry) == "nut");
        _loader.Calls.Count.ShouldBe(3);
    }

    [Fact]
    public async Task A_load_with_no_callers_left_is_cancelled_at_the_load_timeout()
    {
        _loader.Hold();
        foreach (char node in "abc")
        {
            using var leaving = new CancellationTokenSource();
            Task<CacheEntry?> only = On(node).GetAsync("pine", leaving.Token).AsTask();
            await _loader.WhenCalledAsync(Cancellation);
            var cancelled = new TaskCompletionSource();
            using CancellationTokenRegistration told = _loader.LastToken.Register(cancelled.SetResult);

            await leaving.CancelAsync();

            await Should.ThrowAsync<OperationCanceledException>(only);
            _cluster.Time.Advance(TimeSpan.FromSeconds(9));
            cancelled.Task.IsCompleted.ShouldBeFalse();
            _cluster.Time.Advance(TimeSpan.FromSeconds(1));
            await cancelled.Task.WaitAsync(TimeSpan.FromSeconds(20), Cancellation);
        }

        _loader.Calls.Count.ShouldBe(3);
    }

    [Fact]
    public async Task An_entry_written_just_before_the_load_request_arrives_is_not_loaded()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        _cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is PeerOperation.Load)
            {
                await On('b').SetAsync(key, new CacheValue("came between"u8.ToArray()), Cancellation);
            }
        };

        ScriptedLoader.TextOf(await On('a').GetAsync(key, Cancellation)).ShouldBe("came between");

        _loader.Calls.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_loader_starts_on_a_loader_thread_regardless_of_the_caller_context()
    {
        // On a loader thread, a blocking loader delays neither the caller nor other work in the caller's context.
        var seen = new TaskCompletionSource<(SynchronizationContext?, TaskScheduler)>();
        _loader.Script = (_, _) =>
        {
            seen.SetResult((SynchronizationContext.Current, TaskScheduler.Current));
            return ValueTask.FromResult(ScriptedLoader.Text("nut"));
        };
        TaskScheduler own = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        Task<Task<CacheEntry?>> asked = Task.Factory.StartNew(
            () =>
            {
                SynchronizationContext.SetSynchronizationContext(new OwnContext());
                Task<CacheEntry?> get = Owner("pine").GetAsync("pine", Cancellation).AsTask();
                SynchronizationContext.SetSynchronizationContext(null);
                return get;
            },
            Cancellation,
            TaskCreationOptions.None,
            own);

        ScriptedLoader.TextOf(await (await asked).WaitAsync(ScriptedLoader.WaitTimeout, Cancellation)).ShouldBe("nut");

        (SynchronizationContext? context, TaskScheduler scheduler) = await seen.Task;
        context.ShouldBeNull();
        scheduler.ShouldBeOfType<DedicatedThreadScheduler>();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");

    private string OwnerOf(CacheKey key) => _cluster["a"].GetOwner(key).Name;

    private CacheGroup Owner(CacheKey key) => _cluster[OwnerOf(key)].GetGroup("default");

    private sealed class OwnContext : SynchronizationContext;
}
