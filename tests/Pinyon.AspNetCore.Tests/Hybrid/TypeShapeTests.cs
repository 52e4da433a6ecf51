using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a value is a hit only for a type with the members of the type that was stored.</summary>
public sealed partial class TypeShapeTests
{
    private const string Key = Trio.Key;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_loaded_value_is_a_miss_for_a_type_with_other_members(bool hasCustomSerializer) => Trio.Run(
        async trio =>
        {
            (await IsHitAsync<Old.Product, New.Product>(trio, new(1))).ShouldBeFalse();
            (await IsHitAsync<New.Product, Old.Product>(trio, new(1, 0))).ShouldBeFalse();
            (await IsHitAsync<Old.Shelf, New.Shelf>(trio, new([new(1)]))).ShouldBeFalse();
            (await IsHitAsync<List<Old.Product>, New.Product[]>(trio, [new(1)])).ShouldBeFalse();
            (await IsHitAsync<Old.Price, New.Price>(trio, new(1))).ShouldBeFalse();
            (await IsHitAsync<Old.Size, New.Size>(trio, Old.Size.Large)).ShouldBeFalse();
            (await IsHitAsync<Old.Animal, New.Animal>(trio, new Old.Cat())).ShouldBeFalse();
            (await IsHitAsync<Old.User, New.User>(trio, new())).ShouldBeFalse();
            (await IsHitAsync<Old.Choice, New.Choice>(trio, new Old.Product(1))).ShouldBeFalse();

            (await IsHitAsync<Old.Tree, New.Tree>(trio, new(1, new(2, null)))).ShouldBeTrue();
            (await IsHitAsync<List<Old.Product>, IReadOnlyList<Old.Product>>(trio, [new(1)])).ShouldBeTrue();
        },
        more: pinyon => _ = hasCustomSerializer ? pinyon.AddSerializerFactory(new Serializers()) : pinyon);

    [Fact]
    public void Reflection_and_a_generated_context_agree_on_the_members() => Trio.Run(async trio =>
    {
        VirtualNode added = await trio.Cluster.AddAsync(
            pinyon => pinyon.AddHybridCache().AddJsonContext(EverythingJson.Default));
        var value = new Everything([new([new(1, 2)])], New.Size.Large, new New.Cat(), new(), new(1, null));

        await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(value));

        (await added.Get<PinyonHybridCache>().TryGetAsync<Everything>(Key)).Found.ShouldBeTrue();
    });

    [Fact]
    public void The_content_type_of_a_loaded_or_written_entry_records_the_members() => Trio.Run(async trio =>
    {
        await trio.A.GetOrCreateAsync("loaded", _ => ValueTask.FromResult(new Old.Product(1)));
        await trio.A.SetAsync("written", new Old.Product(1));

        CacheEntry loaded = (await trio.Nodes[0].GetGroup("hybrid").GetAsync("loaded"))!.Value;
        CacheEntry written = (await trio.Nodes[0].GetGroup("hybrid").GetAsync("written"))!.Value;
        loaded.Bytes.ToArray().ShouldBe(written.Bytes.ToArray());
        (loaded.ContentType, written.ContentType).ShouldBe(("shape=08ba1d90", "shape=08ba1d90"));
        (await trio.B.TryGetAsync<Old.Product>("written")).Value.ShouldBe(new(1));
    });

    [Fact]
    public void Two_releases_that_load_one_key_at_once_each_get_their_own_values() => Trio.Run(async trio =>
    {
        const int Rounds = 5;
        for (int round = 0; round < Rounds; round++)
        {
            await Task.WhenAll(Enumerable.Range(0, 4).SelectMany(_ =>
                new[] { GetAsync(trio.A, new Old.Product(1)), GetAsync(trio.B, new New.Product(2, 7)) }));
        }

        trio.Loads.ShouldBeInRange(2, 2 * Rounds);

        async Task GetAsync<T>(PinyonHybridCache cache, T value) => (await cache.GetOrCreateAsync(Key, async _ =>
        {
            await trio.PassAsync(0.1);
            return value;
        })).ShouldBe(value);
    });

    [Fact]
    public void A_typed_group_loads_a_value_again_that_another_release_has_loaded() => Trio.Run(
        async trio =>
        {
            VirtualNode added = await trio.Cluster.AddAsync(
                pinyon => pinyon.AddHybridCache().AddTypedGroup<New.Product, Loader>("products"));
            var old = trio.Nodes[0].Get<ITypedGroup<Old.Product>>();
            var next = added.Get<ITypedGroup<New.Product>>();

            for (int i = 0; i < 24; i++)
            {
                (await old.GetAsync($"{i % 12}")).ShouldBe(new(1));
                (await next.GetAsync($"{i % 12}")).ShouldBe(new(2, 7));
            }

            // What 0.2.0 has set has no record of its members, and stays readable.
            uint typeId = TypeIdentifier.GetId(typeof(New.Product));
            await old.Untyped.SetAsync(Key, new CacheValue("""{"Id":3}"""u8.ToArray(), typeId));
            (await next.GetAsync(Key)).ShouldBe(new(3, 0));
        },
        more: pinyon => pinyon.AddTypedGroup<Old.Product, Loader>("products"));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_typed_group_misses_a_value_that_a_release_with_other_members_has_set(bool isBatch) => Trio.Run(
        async trio =>
        {
            var old = trio.Nodes[0].Get<ITypedGroup<Old.Product>>();
            var next = trio.Nodes[1].Get<ITypedGroup<New.Product>>();
            if (isBatch) await old.SetManyAsync([new(Key, new(3))]);
            else await old.SetAsync(Key, new(3));

            // An earlier release of a type has the same full name, unlike the two types of this test.
            CacheEntry written = (await old.Untyped.GetAsync(Key))!.Value;
            uint typeId = TypeIdentifier.GetId(typeof(New.Product));
            await next.Untyped.SetAsync(Key, new(written.Bytes, typeId) { ContentType = written.ContentType });

            (await next.GetAsync(Key)).ShouldBeNull();
            (await next.Untyped.GetAsync(Key))!.Value.Bytes.ToArray().ShouldBe("""{"Id":3}"""u8.ToArray());
            (await old.GetAsync(Key)).ShouldBe(new(3));
        },
        more: pinyon => pinyon.AddTypedGroup<Old.Product>("old").AddTypedGroup<New.Product>("new"));

    private static async Task<bool> IsHitAsync<TLoaded, TRead>(Trio trio, TLoaded value)
    {
        string key = $"{typeof(TLoaded)} {typeof(TRead)}";
        await trio.A.GetOrCreateAsync(key, _ => ValueTask.FromResult(value));
        (await trio.Owner.TryGetAsync<TLoaded>(key)).Found.ShouldBeTrue(key);
        return (await trio.B.TryGetAsync<TRead>(key)).Found;
    }

    internal static class Old
    {
        public union Choice(Product, int);

        public enum Size { Small, Large }

        public sealed record Product(int Id);

        public sealed record Shelf(Product[] Products);

        public sealed record Price(int Amount);

        public sealed record Tree(int Age, Tree? Next);

        public sealed record User;

        [JsonDerivedType(typeof(Cat), "cat")]
        public abstract record Animal;

        public sealed record Cat : Animal;
    }

    internal static class New
    {
        public union Choice(Product, int);

        public enum Size { Small, Medium, Large }

        public sealed record Product(int Id, int Stock);

        public sealed record Shelf(Product[] Products);

        public sealed record Price(decimal Amount);

        public sealed record Tree(int Age, Tree? Next);

        public sealed record User
        {
            [JsonIgnore]
            public string? Hash { get; init; }
        }

        [JsonDerivedType(typeof(Cat), "cat")]
        public abstract record Animal;

        public sealed record Cat(int Lives = 9) : Animal;
    }

    internal sealed record Everything(
        List<New.Shelf> Shelves, New.Size? Size, New.Animal Animal, New.User User, New.Tree Tree);

    [JsonSerializable(typeof(Everything))]
    internal sealed partial class EverythingJson : JsonSerializerContext;

    private sealed class Loader : ITypedLoader<Old.Product>, ITypedLoader<New.Product>
    {
        ValueTask<Old.Product?> ITypedLoader<Old.Product>.LoadAsync(string key, CancellationToken cancellationToken) =>
            new(new Old.Product(1));

        ValueTask<New.Product?> ITypedLoader<New.Product>.LoadAsync(string key, CancellationToken cancellationToken) =>
            new(new New.Product(2, 7));
    }

    private sealed class Serializers : IHybridCacheSerializerFactory
    {
        public bool TryCreateSerializer<T>(out IHybridCacheSerializer<T> serializer)
        {
            serializer = new Serializer<T>();
            return true;
        }
    }

    private sealed class Serializer<T> : IHybridCacheSerializer<T>
    {
        public T Deserialize(ReadOnlySequence<byte> source) => JsonSerializer.Deserialize<T>(source.ToArray())!;

        public void Serialize(T value, IBufferWriter<byte> target) =>
            target.Write(JsonSerializer.SerializeToUtf8Bytes(value));
    }
}
