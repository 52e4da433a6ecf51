using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests that an application's own clock controls expiration, and nothing else.</summary>
public sealed class TestClockTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly DateOnlyClock _clock = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(HybridCacheEntryFlags.None)]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCache)]
    public async Task Entries_of_every_cache_API_expire_exactly_on_time_by_the_test_clock(HybridCacheEntryFlags flags)
    {
        using var app = new Application(pinyon => pinyon.AddHybridCache().AddDistributedCache().AddOutputCache()
            .Services.AddSingleton<TimeProvider>(_clock));
        var hybrid = app.Services.GetRequiredService<PinyonHybridCache>();
        var distributed = app.Services.GetRequiredService<IDistributedCache>();
        var output = app.Services.GetRequiredService<IOutputCacheStore>();
        var options = new HybridCacheEntryOptions { Expiration = Hour, LocalCacheExpiration = Hour, Flags = flags };
        await hybrid.SetAsync("k", "v", options, cancellationToken: Token);
        await distributed.SetAsync("k", [1], new() { AbsoluteExpiration = _clock.Now + Hour }, Token);
        await output.SetAsync("k", [1], tags: null, Hour, Token);

        _clock.Now += Hour - Millisecond;
        for (int i = 0; i < 3; i++) (await FindAsync()).ShouldBe([true, true, true]);
        _clock.Now += Millisecond;
        (await FindAsync()).ShouldBe([false, false, false]);

        async Task<bool[]> FindAsync() =>
        [
            (await hybrid.TryGetAsync<string>("k", options, Token)).Found,
            await distributed.GetAsync("k", Token) is not null,
            await output.GetAsync("k", Token) is not null,
        ];
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_cluster_on_a_manual_clock_forms_and_expires_idle_near_cache_entries()
    {
        var time = new TimerlessClock();
        string[] members = [$"a=127.0.0.1:{Ports.Next()}", $"b=127.0.0.1:{Ports.Next()}"];
        using Application a = new(Configure, "Pinyon:Name=a"), b = new(Configure, "Pinyon:Name=b");
        await Application.ShouldFormAClusterAsync(a, b);
        string key = Enumerable.Range(0, 100).Select(i => $"k{i}").First(each => a.Node.GetOwner(each).Name == "b");
        CacheGroup group = a.Node.GetGroup("default");
        await group.SetAsync(key, new CacheValue(new byte[1]) { TimeToIdle = Hour }, Token);
        while (group.Statistics.NearCache.Hits == 0) (await group.GetAsync(key, Token)).ShouldNotBeNull();

        time.Advance(TimeSpan.FromDays(30));

        (await group.GetAsync(key, Token)).ShouldBeNull();
        a.Node.Statistics.LinksDown.ShouldBe(0);

        void Configure(PinyonBuilder pinyon) => pinyon.UseStatic(members)
            .AddGroup("default", options => options.NearCacheMinReadsPerSecond = 0)
            .Services.AddSingleton<TimeProvider>(time);
    }

    private sealed class DateOnlyClock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = new(2001, 1, 1, 0, 0, 0, TimeSpan.Zero);

        public override DateTimeOffset GetUtcNow() => Now;
    }

    private sealed class TimerlessClock : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            throw new InvalidOperationException("A timer was created on the application's clock.");
    }
}
