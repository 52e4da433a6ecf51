using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Tests.Hybrid;

namespace Pinyon.AspNetCore.Tests.Copying;

/// <summary>Tests which L1 hits are compiled copies. Only such copies share their strings.</summary>
[Collection(typeof(RunsAlone))]
public sealed partial class CopiedHitTests
{
    [Fact]
    public void Hits_of_nested_objects_are_copied_on_every_instance() => Trio.Run(async trio =>
    {
        List<Order> orders = CreateOrders(3);
        await trio.A.SetAsync(Trio.Key, orders);
        orders[0].Lines.Clear();

        foreach (PinyonHybridCache cache in trio.All)
        {
            List<Order> first = (await cache.TryGetAsync<List<Order>>(Trio.Key)).Value!;
            first[0].Lines[0].Sizes[0]++;
            List<Order> second = (await cache.TryGetAsync<List<Order>>(Trio.Key)).Value!;

            second[0].Lines[0].Sizes.ShouldBe([1, 2]);
            second[0].Customer.ShouldBeSameAs(first[0].Customer);
        }
    });

    [Fact]
    public void A_write_of_a_lossless_type_is_not_deserialized() => Trio.Run(async trio =>
    {
        List<Order> orders = CreateOrders(1);

        await trio.A.SetAsync(Trio.Key, orders);

        (await trio.A.TryGetAsync<List<Order>>(Trio.Key)).Value![0].Customer.ShouldBeSameAs(orders[0].Customer);
    });

    [Fact]
    public void Computed_and_ignored_members_do_not_prevent_copies() => Trio.Run(
        async trio => (await IsCopiedAsync(trio, new Entity { Name = "pine" })).ShouldBeTrue());

    [Fact]
    public void The_types_of_a_generated_context_are_copied() => Trio.Run(
        async trio => (await IsCopiedAsync(trio, new Entity { Name = "pine" })).ShouldBeTrue(),
        more: pinyon => pinyon.AddJsonContext(Context.Default));

    [Fact]
    public void A_flat_object_of_another_serializer_is_copied() => Trio.Run(
        async trio => (await IsCopiedAsync(trio, new Flat { Name = "pine" })).ShouldBeTrue(),
        more: pinyon => pinyon.AddSerializer(new FlatSerializer()));

    [Fact]
    public void An_object_whose_constructor_publishes_it_is_deserialized_for_each_caller() => Trio.Run(
        async trio => (await IsCopiedAsync(trio, new Published { Name = "pine" })).ShouldBeFalse());

    [Theory]
    [InlineData(1.0, 0)]
    [InlineData(0.8, 1)]
    public void An_entry_counts_the_memory_of_its_objects(double share, int evictions)
    {
        const int Entries = 5;
        _ = CreateOrders(1);
        long before = Allocations.OnThisThread();
        List<Order> orders = CreateOrders(1000);
        long bytes = Allocations.OnThisThread() - before;

        Trio.Run(
            async trio =>
            {
                for (int i = 0; i < Entries; i++) await trio.A.SetAsync($"{i}", orders);
                trio.Count(HybridCacheEventKind.Evicted).ShouldBe(evictions);
            },
            options => options.MaxLocalBytes = (long)(Entries * bytes * share * 1.15));
    }

    [Fact]
    public void A_value_whose_objects_are_too_large_for_L1_stays_there_as_bytes() => Trio.Run(
        async trio =>
        {
            await trio.A.SetAsync(Trio.Key, CreateOrders(1000));

            for (int i = 0; i < 4; i++) (await trio.A.TryGetAsync<List<Order>>(Trio.Key)).Value!.Count.ShouldBe(1000);

            trio.Count(HybridCacheEventKind.LocalHit).ShouldBePositive();
        },
        options => options.MaxLocalBytes = 400_000);

    private static List<Order> CreateOrders(int count)
    {
        List<Order> orders = new(count);
        for (int i = 0; i < count; i++)
        {
            orders.Add(new Order(i, new string('c', 10), [new Line { Sizes = [1, 2] }]));
        }

        return orders;
    }

    private static async Task<bool> IsCopiedAsync<T>(Trio trio, T value)
        where T : Flat
    {
        await trio.A.SetAsync(Trio.Key, value);
        T first = (await trio.A.TryGetAsync<T>(Trio.Key)).Value!;
        T second = (await trio.A.TryGetAsync<T>(Trio.Key)).Value!;
        second.ShouldNotBeSameAs(first);
        second.Name.ShouldBe(value.Name);
        return ReferenceEquals(first.Name, second.Name);
    }

    internal sealed record Order(int Id, string Customer, List<Line> Lines);

    internal sealed class Line
    {
        public required int[] Sizes { get; init; }
    }

    internal class Flat
    {
        public string? Name { get; set; }
    }

    internal sealed class Entity : Flat
    {
        public int Id { get; init; }

        public decimal Price { get; set; } = 4.5m;

        public string Title => $"{Id} {Name}";

        [JsonIgnore]
        public List<Entity> Children { get; } = [];
    }

    internal sealed class Published : Flat
    {
        public Published() => Last = this;

        public static Published? Last { get; private set; }
    }

    private sealed class FlatSerializer : IHybridCacheSerializer<Flat>
    {
        public Flat Deserialize(ReadOnlySequence<byte> source) => JsonSerializer.Deserialize<Flat>(source.ToArray())!;

        public void Serialize(Flat value, IBufferWriter<byte> target) =>
            target.Write(JsonSerializer.SerializeToUtf8Bytes(value));
    }

    [JsonSerializable(typeof(Entity))]
    private sealed partial class Context : JsonSerializerContext;
}
