using System.Buffers;
using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a key is read only as the type that was cached, or as an equivalent collection.</summary>
public sealed class TypeMismatchTests
{
    private const string Key = Trio.Key;

    private static readonly Customer Ada = new(1, "Ada");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Reading_a_key_as_another_type_is_a_counted_miss(bool hasCustomSerializer) => Trio.Run(
        async trio =>
        {
            await ShouldMissAsync<Customer, Order>(trio, Ada);
            await ShouldMissAsync<Customer?, Order>(trio, null);
            await ShouldMissAsync<Customer, Unrelated.Customer>(trio, Ada);
            await ShouldMissAsync<Customer, Wider.Customer>(trio, Ada);
            await ShouldMissAsync<Wider.Customer, Customer>(trio, new(1, "Ada", IsBlocked: true));
            await ShouldMissAsync<Customer[], Order[]>(trio, [Ada]);
            await ShouldMissAsync<List<Customer>, List<Order>>(trio, [Ada]);
            await ShouldMissAsync<List<Customer>, List<Unrelated.Customer>>(trio, [Ada]);
            await ShouldMissAsync<(int, Customer), (int, Order)>(trio, (1, Ada));
            await ShouldMissAsync<List<Customer>, IReadOnlyList<Order>>(trio, [Ada]);
            await ShouldMissAsync<List<int>, IReadOnlyList<long>>(trio, [1]);
            await ShouldMissAsync<List<int>, Stack<int>>(trio, [1, 2]);
            await ShouldMissAsync<List<int>, Dictionary<int, int>>(trio, []);
            await ShouldMissAsync<List<byte>, byte[]>(trio, [1]);
            await ShouldMissAsync<int, long>(trio, 1);
            await ShouldMissAsync<int, DayOfWeek>(trio, 1);
            await ShouldMissAsync<string, int>(trio, "1");
            await ShouldMissAsync<string, byte[]>(trio, "1");
            await ShouldMissAsync<byte[], string>(trio, [1]);
        },
        more: pinyon =>
        {
            if (hasCustomSerializer) pinyon.AddSerializerFactory(new CustomSerializerFactory());
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Reading_a_collection_as_another_collection_of_the_same_items_is_a_hit(bool hasCustomSerializer) =>
        Trio.Run(
            async trio =>
            {
                await ShouldHitAsync<List<int>, IReadOnlyList<int>>(trio, [2, 1]);
                await ShouldHitAsync<List<int>?, IReadOnlyList<int>>(trio, null);
                await ShouldHitAsync<IEnumerable<Customer>, Customer[]>(trio, [Ada]);
                await ShouldHitAsync<ImmutableArray<int>, List<int>>(trio, [2, 1]);
                await ShouldHitAsync<HashSet<string>, IReadOnlyCollection<string>>(trio, ["a"]);
                await ShouldHitAsync<Dictionary<int, int[]>, IReadOnlyDictionary<int, IList<int>>>(
                    trio, new() { [1] = [2] });
            },
            more: pinyon =>
            {
                if (hasCustomSerializer) pinyon.AddSerializerFactory(new CustomSerializerFactory());
            });

    [Fact]
    public void Reading_an_L1_only_key_as_another_type_is_a_counted_miss() => Trio.Run(async trio =>
    {
        var local = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCache };
        await trio.A.SetAsync(Key, Ada, local);

        (await trio.A.TryGetAsync<Order>(Key, local)).Found.ShouldBeFalse();

        trio.Count(HybridCacheEventKind.TypeMismatch).ShouldBe(1);
    });

    [Fact]
    public void A_type_that_moved_shares_entries_both_ways() => Trio.Run(async trio =>
    {
        await trio.A.SetAsync<List<Customer>>("old", [Ada]);
        await trio.B.SetAsync("new", new Moved.Customer("Ada", 1));

        (await trio.B.TryGetAsync<List<Moved.Customer>>("old")).Value.ShouldBe([new Moved.Customer("Ada", 1)]);
        (await trio.A.TryGetAsync<Customer>("new")).Value.ShouldBe(Ada);
    });

    [Fact]
    public void A_type_and_its_nullable_form_share_all_entries_except_null() => Trio.Run(async trio =>
    {
        await trio.A.SetAsync("number", 7);
        await trio.A.SetAsync<int?>("null", null);

        (await trio.B.TryGetAsync<int?>("number")).Value.ShouldBe(7);
        (await trio.B.TryGetAsync<int>("null")).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_typed_group_treats_a_value_of_another_type_as_a_miss()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                ITypedGroup<Customer> customers = trio.Nodes[1].Get<ITypedGroup<Customer>>();
                ITypedGroup<Order> orders = trio.Nodes[2].Get<ITypedGroup<Order>>();
                await customers.SetAsync(Key, Ada);

                (await orders.GetIfPresentAsync(Key)).ShouldBeNull();
                (await orders.GetAsync(Key)).ShouldBe(new Order(2, 5, true));
                (await customers.GetAsync(Key)).ShouldBeNull();

                await customers.Untyped.SetAsync(Key, new CacheValue(JsonSerializer.SerializeToUtf8Bytes(Ada)));
                (await customers.GetAsync(Key)).ShouldBe(Ada);
            },
            more: pinyon => pinyon.AddTypedGroup<Customer>("shop").AddTypedGroup<Order, OrderLoader>("shop")
                .Services.AddSingleton<ILoggerProvider>(log));

        log.Collector.Lines.Count(line => line.Contains("has a value of another type")).ShouldBe(2);
    }

    private static async Task ShouldHitAsync<TCached, TRequested>(Trio trio, TCached value)
    {
        await trio.A.SetAsync(Key, value);
        foreach (PinyonHybridCache cache in trio.All)
        {
            (bool found, TRequested? read) = await cache.TryGetAsync<TRequested>(Key);
            (found, JsonSerializer.Serialize(read)).ShouldBe((true, JsonSerializer.Serialize(value)));
        }
    }

    private static async Task ShouldMissAsync<TCached, TRequested>(Trio trio, TCached value)
    {
        await trio.A.SetAsync(Key, value);
        (await trio.A.TryGetAsync<TCached>(Key)).Found.ShouldBeTrue();
        int before = trio.Count(HybridCacheEventKind.TypeMismatch);

        foreach (PinyonHybridCache cache in trio.All) (await cache.TryGetAsync<TRequested>(Key)).Found.ShouldBeFalse();

        trio.Count(HybridCacheEventKind.TypeMismatch).ShouldBe(before + trio.All.Length);
    }

    private sealed record Customer(int Id, string Name);

    private sealed record Order(int Id, decimal Total, bool IsPaid);

    private static class Moved
    {
        public sealed record Customer(string Name, int Id);
    }

    private static class Wider
    {
        public sealed record Customer(int Id, string Name, bool IsBlocked);
    }

    private static class Unrelated
    {
        public sealed record Customer(int Id, decimal Debt);
    }

    private sealed class OrderLoader : ITypedLoader<Order>
    {
        public ValueTask<Order?> LoadAsync(string key, CancellationToken cancellationToken) =>
            new(new Order(2, 5, true));
    }

    private sealed class CustomSerializerFactory : IHybridCacheSerializerFactory
    {
        public bool TryCreateSerializer<T>(out IHybridCacheSerializer<T> serializer)
        {
            serializer = new CustomSerializer<T>();
            return true;
        }
    }

    private sealed class CustomSerializer<T> : IHybridCacheSerializer<T>
    {
        private readonly JsonSerializerOptions _options = new() { IncludeFields = true };

        public T Deserialize(ReadOnlySequence<byte> source) =>
            JsonSerializer.Deserialize<T>(source.ToArray(), _options)!;

        public void Serialize(T value, IBufferWriter<byte> target) =>
            target.Write(JsonSerializer.SerializeToUtf8Bytes(value, _options));
    }
}
