using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Distributed;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Tests behavior of Pinyon's distributed cache that the conformance tests do not cover.</summary>
[Collection(typeof(RunsAlone))]
public sealed class DistributedCacheTests : IAsyncLifetime
{
    private readonly Instances _instances = new(1, 1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IBufferDistributedCache Cache => _instances.Service<IBufferDistributedCache>(0);

    [Fact]
    public async Task AddDistributedCache_replaces_an_earlier_cache_but_keeps_group_options()
    {
        IServiceCollection services = new ServiceCollection().AddLogging().AddDistributedMemoryCache();
        services.AddPinyon(options => options.MemoryBytes = 16 << 20)
            .AddGroup("distributed", group => group.EnableNearCache = true)
            .AddDistributedCache();
        services.AddPinyon("other", options => options.MemoryBytes = 16 << 20).AddDistributedCache();
        await using ServiceProvider provider = services.BuildServiceProvider();

        var cache = provider.GetRequiredService<IDistributedCache>().ShouldBeOfType<PinyonDistributedCache>();
        await cache.SetAsync("key", [1], Token);

        (await provider.GetRequiredKeyedService<IDistributedCache>("other").GetAsync("key", Token)).ShouldBeNull();
        var options = provider.GetRequiredService<IOptionsMonitor<PinyonOptions>>();
        options.CurrentValue.Groups.Single().EnableNearCache.ShouldBeTrue();
        options.Get("other").Groups.Single().EnableNearCache.ShouldBeFalse();
    }

    [Fact]
    public async Task A_caller_that_modifies_a_loaded_value_does_not_change_the_array_of_the_loader()
    {
        byte[] row = [1, 2, 3];
        IServiceCollection services = new ServiceCollection().AddLogging();
        services.AddPinyon(options => options.MemoryBytes = 16 << 20)
            .AddGroup("distributed", group => group.Loader = (_, _, _) => new(LoadResult.Found(row)))
            .AddDistributedCache();
        await using ServiceProvider provider = services.BuildServiceProvider();

        byte[]? value = await provider.GetRequiredService<IDistributedCache>().GetAsync("key", Token);
        Array.Clear(value.ShouldNotBeNull());

        row.ShouldBe([1, 2, 3]);
    }

    [Theory]
    [InlineData(1, 3)]
    [InlineData(3, 1)]
    [InlineData(-1, 3)]
    public async Task The_earlier_of_two_absolute_expirations_wins_even_if_in_the_past(int moment, int span)
    {
        await Cache.SetAsync("key", [1], Token);
        var options = new DistributedCacheEntryOptions()
            .SetAbsoluteExpiration(_instances.Clock.UtcNow.AddHours(moment))
            .SetAbsoluteExpiration(TimeSpan.FromHours(span));

        await Cache.SetAsync("key", [2], options, Token);
        _instances.Clock.Advance(TimeSpan.FromHours(2));

        (await Cache.GetAsync("key", Token)).ShouldBeNull();
    }

    [Fact]
    public async Task The_maximum_expiration_values_are_accepted()
    {
        var options = new DistributedCacheEntryOptions()
            .SetAbsoluteExpiration(DateTimeOffset.MaxValue)
            .SetSlidingExpiration(TimeSpan.MaxValue);

        await Cache.SetAsync(KeyOf(1), [1], options, Token);
        _instances.Clock.Advance(TimeSpan.FromDays(400));

        (await Cache.GetAsync(KeyOf(1), Token)).ShouldBe([1]);
    }

    [Fact]
    public async Task Keys_that_differ_only_in_a_lone_surrogate_stay_distinct()
    {
        await Cache.SetAsync("a\uD83C", [1], Token);
        await Cache.SetAsync("a\uD83D", [2], Token);

        (await Cache.GetAsync("a\uD83C", Token)).ShouldBe([1]);
    }

    [Fact]
    public async Task The_buffer_methods_do_not_copy_a_large_value_to_the_heap()
    {
        (string key, IBufferDistributedCache cache, byte[] value) = (KeyOf(0), Cache, new byte[1 << 20]);
        var destination = new ArrayBufferWriter<byte>(value.Length);
        await Cache.SetAsync(key, [1], Token); // the first write creates the group's store

        long before = Allocations.OnThisThread();
        Task set = cache.SetAsync(key, new ReadOnlySequence<byte>(value), new(), Token).AsTask();
        Task get = cache.TryGetAsync(key, destination, Token).AsTask();
        long allocated = Allocations.OnThisThread() - before;

        destination.WrittenCount.ShouldBe(value.Length, "all of it has happened on this thread");
        allocated.ShouldBeLessThan(value.Length / 4);
        await Task.WhenAll(set, get);
    }

    [Fact]
    public Task Get_does_not_deadlock_on_a_single_threaded_scheduler() => Task.Factory.StartNew(
        () =>
        {
            Cache.Set(KeyOf(1), new byte[100_000]);
            Cache.Get(KeyOf(1))!.Length.ShouldBe(100_000);
            SynchronizationContext.Current.ShouldBeNull();
        },
        Token,
        TaskCreationOptions.None,
        new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);

    [Fact]
    public async Task A_synchronous_Get_completes_in_the_continuation_of_an_earlier_reply()
    {
        for (byte i = 0; i < 10; i++)
        {
            await Cache.SetAsync(KeyOf(1), [i], Token);
            Cache.Get(KeyOf(1)).ShouldBe([i]);
        }
    }

    public ValueTask InitializeAsync() => new(_instances.StartAsync(node => node.AddDistributedCache()));

    public ValueTask DisposeAsync() => _instances.DisposeAsync();

    private string KeyOf(int member) => Instances.KeysOf(_instances[0], member).First();
}
