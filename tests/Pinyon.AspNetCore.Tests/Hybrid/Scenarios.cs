using System.ComponentModel;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Scenarios for two instances of any HybridCache implementation. Each scenario returns a description of its outcome.
/// </summary>
internal sealed class Scenarios(HybridCache one, HybridCache other)
{
    private const string Key = "pine";

    private static readonly string[] Tags = ["tree"];

    private int _loads;

    public static Dictionary<string, Func<Scenarios, Task<string>>> All { get; } = new()
    {
        ["Two gets"] = it => it.TwiceAsync(Key, "value"),
        ["Two gets of null"] = it => it.TwiceAsync<string?>(Key, null),
        ["Two gets with a key of 1,025 characters"] = it => it.TwiceAsync(new string('k', 1025), "value"),
        ["Two gets with a line break in the key"] = it => it.TwiceAsync("a\nb", "value"),
        ["Two gets with a null key"] = it => it.TwiceAsync(null!, "value"),
        ["A set with a null key"] = it => it.CallAsync(cache => cache.SetAsync((string)null!, "value")),
        ["A removal of a null key"] = it => it.CallAsync(cache => cache.RemoveAsync((string)null!)),
        ["A set with an empty tag"] = it => it.CallAsync(cache => cache.SetAsync(Key, "value", tags: [""])),
        ["A set with the tag *"] = it => it.CallAsync(cache => cache.SetAsync(Key, "value", tags: ["*"])),
        ["A removal by an empty tag"] = it => it.CallAsync(cache => cache.RemoveByTagAsync("")),
        ["A public field of a class with properties, on another instance"] = it => it.PublicFieldAsync(),
        ["A get as another type, on another instance"] = it => it.OtherTypeAsync(),
        ["A get of a list as a read-only list, on another instance"] = it => it.ReadOnlyListAsync(),
        ["Two gets of a 2 MB string"] = it => it.TwiceAsync(Key, new string('v', 2 << 20)),
        ["Two gets of a 5 MB string"] = it => it.TwiceAsync(Key, new string('v', 5 << 20)),
        ["Two gets of a value that cannot be serialized"] = it => it.TwiceAsync(Key, new Action(() => { })),
        ["Two gets with L2 disabled"] = it =>
            it.TwiceAsync(Key, "value", HybridCacheEntryFlags.DisableDistributedCache),
        ["Two gets with L1 and L2 writes disabled"] = it => it.TwiceAsync(
            Key,
            "value",
            HybridCacheEntryFlags.DisableLocalCacheWrite | HybridCacheEntryFlags.DisableDistributedCacheWrite),
        ["Two gets with the factory disabled"] = it =>
            it.TwiceAsync(Key, "value", HybridCacheEntryFlags.DisableUnderlyingData),
        ["A set, then a get that skips L1"] = it =>
            it.SetAndGetAsync(default, HybridCacheEntryFlags.DisableLocalCacheRead),
        ["A set, then a get that skips L2"] = it =>
            it.SetAndGetAsync(default, HybridCacheEntryFlags.DisableDistributedCacheRead),
        ["A set in L1 only, then a get from L2 only"] = it => it.SetAndGetAsync(
            HybridCacheEntryFlags.DisableDistributedCacheWrite, HybridCacheEntryFlags.DisableLocalCacheRead),
        ["A set in L2 only, then a get from L1 only"] = it => it.SetAndGetAsync(
            HybridCacheEntryFlags.DisableLocalCacheWrite, HybridCacheEntryFlags.DisableDistributedCacheRead),
        ["Two hits of an immutable type"] = it => it.InstancesAsync(new Fixed(1)),
        ["Two hits of a list"] = it => it.InstancesAsync(new List<int> { 1 }),
        ["A factory that throws"] = it => it.ThrowAsync(),
        ["A get with a cancelled token"] = it => it.CancelledAsync(),
        ["A get after a removal"] = it => it.AfterAsync(isRemote: false, cache => cache.RemoveAsync(Key)),
        ["A get after a removal during the load"] = it => it.OvertakenAsync(),
        ["A get after another instance's set"] = it => it.AfterAsync(true, cache => cache.SetAsync(Key, "fresh")),
        ["A get after another instance's removal"] = it => it.AfterAsync(true, cache => cache.RemoveAsync(Key)),
        ["A get after another instance's removal by tag"] = it =>
            it.AfterAsync(isRemote: true, cache => cache.RemoveByTagAsync("tree")),
        ["A get after another instance's removal by the tag *"] = it =>
            it.AfterAsync(isRemote: true, cache => cache.RemoveByTagAsync("*")),
        ["100 misses at once on two instances"] = it => it.StampedeAsync(),
    };

    /// <summary>
    /// Completes when all callers of a stampede are waiting or loading. The argument returns the number of loads so
    /// far.
    /// </summary>
    public required Func<Func<int>, Task> WhenAllWait { get; init; }

    private string Loads => _loads == 1 ? "1 load" : $"{_loads} loads";

    private Task<T> GetAsync<T>(HybridCache cache, string key, T value, HybridCacheEntryFlags? flags = null) =>
        cache.GetOrCreateAsync(key, _ => new ValueTask<T>(Load(value)), new() { Flags = flags }, Tags).AsTask();

    private T Load<T>(T value)
    {
        Interlocked.Increment(ref _loads);
        return value;
    }

    private async Task<string> TwiceAsync<T>(string key, T value, HybridCacheEntryFlags? flags = null)
    {
        for (int i = 0; i < 2; i++) await GetAsync(one, key, value, flags);
        return Loads;
    }

    private async Task<string> SetAndGetAsync(HybridCacheEntryFlags ofSet, HybridCacheEntryFlags ofGet)
    {
        await one.SetAsync(Key, "hit", new() { Flags = ofSet });
        return await GetAsync(one, Key, "miss", ofGet);
    }

    private async Task<string> InstancesAsync<T>(T value)
    {
        await one.SetAsync(Key, value);
        bool isSame = ReferenceEquals(await GetAsync(one, Key, value), await GetAsync(one, Key, value));
        return isSame ? "one object" : "two objects";
    }

    private async Task<string> CallAsync(Func<HybridCache, ValueTask> call)
    {
        await call(one);
        return "returns";
    }

    private async Task<string> PublicFieldAsync()
    {
        await one.SetAsync(Key, new WithField { Field = 1 });
        return (await GetAsync(other, Key, new WithField())).Field == 1 ? "kept" : "lost";
    }

    private async Task<string> OtherTypeAsync()
    {
        await one.SetAsync(Key, new Fixed(1));
        await GetAsync(other, Key, new WithField());
        return _loads == 0 ? "hit" : "miss";
    }

    private async Task<string> ReadOnlyListAsync()
    {
        await one.SetAsync<List<string>>(Key, ["hit"]);
        return (await GetAsync<IReadOnlyList<string>>(other, Key, ["miss"]))[0];
    }

    private Task<string> ThrowAsync() => one.GetOrCreateAsync<string>(Key, _ => throw new IOException()).AsTask();

    private async Task<string> CancelledAsync() => await one.GetOrCreateAsync(
        Key, _ => new ValueTask<string>("loads"), cancellationToken: new CancellationToken(canceled: true));

    private async Task<string> AfterAsync(bool isRemote, Func<HybridCache, ValueTask> write)
    {
        await one.SetAsync(Key, "stale", tags: Tags);
        for (int i = 0; i < 3; i++) (await GetAsync(one, Key, "lost")).ShouldBe("stale");
        await write(isRemote ? other : one);
        return await GetAsync(one, Key, "fresh");
    }

    private async Task<string> OvertakenAsync()
    {
        await one.GetOrCreateAsync(Key, async token =>
        {
            await one.RemoveAsync(Key, token);
            return "stale";
        });
        return await GetAsync(one, Key, "fresh");
    }

    private async Task<string> StampedeAsync()
    {
        var origin = new TaskCompletionSource<string>();
        Task all = Task.WhenAll(Enumerable.Range(0, 100).Select(i =>
            (i % 2 == 0 ? one : other).GetOrCreateAsync(Key, _ => new ValueTask<string>(Load(origin.Task))).AsTask()));
        await WhenAllWait(() => Volatile.Read(ref _loads));
        origin.SetResult("value");
        await all;
        return Loads;
    }

    private sealed class WithField
    {
        public int Field;

        public int Property { get; set; }
    }

    [ImmutableObject(true)]
    private sealed record Fixed(int Number);
}
