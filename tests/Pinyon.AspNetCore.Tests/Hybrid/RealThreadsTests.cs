using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Tests.Distributed;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>HybridCache over sockets, with callers on many threads.</summary>
[Collection(typeof(RunsAlone))]
public sealed class RealThreadsTests
{
    [Fact]
    public async Task A_load_started_on_a_stuck_synchronization_context_serves_other_callers()
    {
        await using var app = Instances.Build(
            0, [Instances.MemberAt(0, 1)], TimeProvider.System, pinyon => pinyon.AddHybridCache());
        PinyonHybridCache cache = app.Services.GetRequiredService<PinyonHybridCache>();
        await Task.Run(() =>
        {
            SynchronizationContext.SetSynchronizationContext(new StuckContext());
            _ = cache.GetOrCreateAsync(Trio.Key, _ => new ValueTask<string>("first")).AsTask();
        });

        var patient = new PinyonEntryOptions { FactoryHardTimeout = TimeSpan.FromSeconds(30) };
        (await cache.GetOrCreateAsync(Trio.Key, _ => new ValueTask<string>("second"), patient)).ShouldBe("first");
    }

    [Fact]
    public async Task A_removal_by_tag_resumes_its_caller_on_the_thread_pool()
    {
        await using var apps = new Instances(1, 1, 1);
        await apps.StartAsync(pinyon => pinyon.AddHybridCache());
        CancellationToken cancellation = TestContext.Current.CancellationToken;

        await Task.Run(
            async () =>
            {
                for (int i = 0; i < 20; i++)
                {
                    await apps.Service<PinyonHybridCache>(0).RemoveByTagAsync($"tag{i}", cancellation);
                    (Thread.CurrentThread.IsThreadPoolThread, SynchronizationContext.Current).ShouldBe((true, null));
                }
            },
            cancellation);
    }

    [Fact]
    public async Task The_upper_bound_of_the_coarse_clock_is_not_behind_the_exact_time()
    {
        var exact = new MonotonicTime(TimeProvider.System);
        var coarse = new CoarseClock(exact, TimeProvider.System);

        await exact.DelayUntilAsync(500, CancellationToken.None);

        coarse.UpperBound.ShouldBeInRange(500, exact.Now + 60_000);
    }

    [Theory]
    [InlineData(10, 300)]
    [InlineData(300_000, 10)]
    [Trait("Tier", "integration")]
    public async Task Reads_are_never_stale_during_concurrent_changes_and_invalidations(int length, int changes)
    {
        await using var apps = new Instances(1, 1, 0);
        (int origin, int acknowledged, int hits) = (0, 0, 0);
        await apps.StartAsync(pinyon => pinyon.AddHybridCache(options => options.OnEvent = happened =>
            Interlocked.Add(ref hits, happened.Kind is HybridCacheEventKind.LocalHit ? 1 : 0)));

        var writer = Task.Run(async () =>
        {
            for (int i = 1; i <= changes; i++)
            {
                Volatile.Write(ref origin, i);
                await Trio.InvalidateAsync(apps.Service<PinyonHybridCache>(i), i % 4 == 0 ? "tag" : "remove");
                Volatile.Write(ref acknowledged, i);
                await ReadAsync(i);
                (await apps.Service<PinyonHybridCache>(i + 1).TryGetAsync<string>(Trio.Key)).Found.ShouldBeTrue();
            }
        });

        await Task.WhenAll(Enumerable.Range(0, 6).Select(ReadOnAsync).Append(writer));
        for (int i = 0; i < 6; i++) await ReadAsync(i);
        hits.ShouldBePositive();

        async Task ReadOnAsync(int instance)
        {
            while (!writer.IsCompleted) await Task.Run(() => ReadAsync(instance));
        }

        async Task ReadAsync(int instance)
        {
            int least = Volatile.Read(ref acknowledged);
            string value = await apps.Service<PinyonHybridCache>(instance).GetOrCreateAsync(
                Trio.Key, _ => new ValueTask<string>($"{Volatile.Read(ref origin)}".PadRight(length)), tags: ["tree"]);
            int.Parse(value.AsSpan(0, 10)).ShouldBeGreaterThanOrEqualTo(least);
        }
    }

    [Theory]
    [InlineData(10, 2000)]
    [InlineData(10, 20_000, Traits = ["Tier", "full"])]
    [InlineData(100_000, 60)]
    [Trait("Tier", "integration")]
    public async Task Overlapping_batches_on_many_threads_load_each_key_once(int length, int count)
    {
        const int Batches = 6;
        var allHaveMissed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        int misses = 0;
        await using var apps = new Instances(1, 1, 0) { Time = new FrozenClock() };
        await apps.StartAsync(pinyon => pinyon.AddHybridCache(options => options.OnEvent = CountMiss));
        string[] keys = [.. Enumerable.Range(0, count).Select(i => $"{i}")];
        int loads = 0;

        await Task.WhenAll(Enumerable.Range(0, Batches).Select(instance => Task.Run(() => ReadAsync(instance))))
            .WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        await ReadAsync(0);

        loads.ShouldBe(count);

        void CountMiss(HybridCacheEvent happened)
        {
            if (happened.Kind is not HybridCacheEventKind.Miss) return;
            if (Interlocked.Increment(ref misses) == Batches * count) allHaveMissed.SetResult();
        }

        async Task ReadAsync(int instance)
        {
            IReadOnlyDictionary<string, string> values = await apps.Service<PinyonHybridCache>(instance)
                .GetOrCreateAsync<string>(keys.Shuffle(), async (missing, token) =>
                {
                    Interlocked.Add(ref loads, missing.Count);
                    await allHaveMissed.Task.WaitAsync(token);
                    return missing.ToDictionary(key => key, key => key.PadRight(length));
                });
            keys.Count(key => values[key].TrimEnd() == key).ShouldBe(count);
        }
    }

    private sealed class StuckContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
        }
    }
}
