using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that callers share a cached object exactly if none of them can change it.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ImmutableValueTests
{
    private static readonly Product Pine = new(1, "pine", 9.5m, DateTimeOffset.UnixEpoch, new("https://pine.test"));

    private static readonly HybridCacheEntryOptions OnlyInL1 = new()
    {
        Flags = HybridCacheEntryFlags.DisableDistributedCache,
    };

    [Fact]
    public void An_L1_hit_of_a_thousand_unsealed_records_allocates_nothing() => Trio.Run(async trio =>
    {
        await trio.A.SetAsync(Trio.Key, Enumerable.Range(0, 1000).Select(i => Pine with { Id = i }).ToImmutableArray());

        foreach (PinyonHybridCache cache in trio.All)
        {
            for (int i = 0; i < 4; i++) await GetAsync(cache);
            long before = Allocations.OnThisThread();
            ImmutableArray<Product> products = await GetAsync(cache);
            (Allocations.OnThisThread() - before).ShouldBe(0);
            products.Length.ShouldBe(1000);
        }

        static ValueTask<ImmutableArray<Product>> GetAsync(PinyonHybridCache cache) =>
            cache.GetOrCreateAsync(Trio.Key, 0, static (_, _) => ValueTask.FromResult(ImmutableArray<Product>.Empty));
    });

    [Fact]
    public void Deeply_immutable_values_are_shared() => Trio.Run(async trio =>
    {
        (await IsSharedAsync(trio, Pine)).ShouldBeTrue();
        (await IsSharedAsync(trio, (1, Pine))).ShouldBeTrue();
        (await IsSharedAsync(trio, ImmutableList.Create((1, Pine)))).ShouldBeTrue();
        (await IsSharedAsync(trio, ImmutableDictionary<int, Product>.Empty.Add(1, Pine))).ShouldBeTrue();
        (await IsSharedAsync<IImmutableSet<string>>(trio, ImmutableHashSet.Create("a"))).ShouldBeTrue();
        (await IsSharedAsync(trio, new[] { Pine }.ToFrozenDictionary(each => each.Name), OnlyInL1)).ShouldBeTrue();
        (await IsSharedAsync(trio, new[] { Pine }.ToFrozenSet(), OnlyInL1)).ShouldBeTrue();
    });

    [Fact]
    public void Values_with_any_mutable_part_are_copied() => Trio.Run(async trio =>
    {
        (await IsSharedAsync(trio, ImmutableArray.Create(Pine))).ShouldBeTrue();
        (await IsSharedAsync(trio, ImmutableArray.Create<Product>(Pine, new Stocked()))).ShouldBeFalse();
        (await IsSharedAsync(trio, new Reserved())).ShouldBeFalse();
        (await IsSharedAsync(trio, new[] { 1 })).ShouldBeFalse();
        (await IsSharedAsync<IReadOnlyList<int>>(trio, ImmutableList.Create(1))).ShouldBeFalse();
        (await IsSharedAsync(trio, ImmutableDictionary<int, int[]>.Empty.Add(1, [1]))).ShouldBeFalse();

        // A boxed struct is mutable, and JSON cannot copy it.
        await Assert.ThrowsAsync<NotSupportedException>(
            () => trio.A.SetAsync("boxed", new Holder<object>((1, 2)), OnlyInL1).AsTask());
        (await trio.A.TryGetAsync<Holder<object>>("boxed")).Found.ShouldBeFalse();

        var pair = default(Pair);
        pair[1] = new Stocked();
        (await IsSharedAsync(trio, new Unwritten(pair), OnlyInL1, isOriginal: true)).ShouldBeFalse();
        (await IsSharedAsync(trio, new Cycle(), OnlyInL1)).ShouldBeFalse();
    });

    // Returns whether two hits return the same object, or else whether a hit returns the original object.
    private static async Task<bool> IsSharedAsync<T>(
        Trio trio, T value, HybridCacheEntryOptions? options = null, bool isOriginal = false)
    {
        string key = $"{typeof(T)}";
        var original = new Holder<T>(value);
        await trio.A.SetAsync(key, original, options);
        Holder<T> first = (await trio.A.TryGetAsync<Holder<T>>(key)).Value.ShouldNotBeNull(key);
        return ReferenceEquals(first, isOriginal ? original : (await trio.A.TryGetAsync<Holder<T>>(key)).Value);
    }

    [JsonDerivedType(typeof(Stocked), "stocked")]
    internal record Product(int Id, string Name, decimal Price, DateTimeOffset? Added, Uri? Page);

    internal record Stocked() : Product(2, "stocked", 0, null, null)
    {
        public int Count { get; set; }
    }

    internal sealed record Reserved : Stocked;

    internal sealed record Holder<T>(T Value);

    internal sealed record Unwritten([property: JsonIgnore] Pair Products);

    [InlineArray(2)]
    internal struct Pair
    {
        private Product? _first;
    }

    internal sealed class Cycle
    {
        public Cycle() => Self = this;

        [JsonIgnore]
        public Cycle Self { get; }
    }
}
