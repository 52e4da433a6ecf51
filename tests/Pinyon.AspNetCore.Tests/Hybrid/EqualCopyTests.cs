using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.ComponentModel.DataAnnotations;
using System.Net;
using System.Runtime.Serialization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a caller receives what a factory returned, an equal copy, or its own factory's result.</summary>
public sealed partial class EqualCopyTests
{
    private const string Key = Trio.Key;

    private static readonly StringComparer IgnoreCase = StringComparer.OrdinalIgnoreCase;
    private static readonly DateTime Noon = new(2026, 3, 14, 12, 0, 0, DateTimeKind.Unspecified);

    private static readonly Dictionary<string, Func<Trio, Task<bool>>> Unequal = new()
    {
        ["ignored text"] = Ignoring("hash"),
        ["ignored number"] = Ignoring(1),
        ["ignored bytes"] = Ignoring(new byte[] { 1 }),
        ["ignored list"] = Ignoring<List<string>>(["a"]),
        ["ignored empty list"] = Ignoring<List<string>>([]),
        ["ignored memory"] = Ignoring(new ReadOnlyMemory<float>([1f])),
        ["ignored value object"] = Ignoring(new Address("Elm")),
        ["ignored value objects"] = Ignoring(new[] { new Address("Elm") }),
        ["ignored value object as an interface"] = Ignoring<IPlace>(new Address("Elm")),
        ["ignored object"] = Ignoring<object>(1),
        ["ignored empty objects"] = Ignoring(new Dictionary<string, object>()),
        ["ignored document"] = Ignoring(JsonDocument.Parse("1")),
        ["ignored address"] = Ignoring(IPAddress.Loopback),
        ["ignored member with a default"] = Case(new Customer { Home = { Street = "Elm" } }),
        ["ignored member in a lazy sequence"] =
            Case(new[] { Enumerable.Range(1, 2).Select(i => new Ignored<int> { Value = i }) }),
        ["ignored entity"] = Ignoring(new Product { Id = 1 }),
        ["ignored entity with a key attribute"] = Ignoring(new Region { Code = "north" }),
        ["ignored entities"] = Ignoring<ICollection<Product>>([new() { Id = 1 }]),
        ["ignored entity as an object"] = Ignoring<object>(new Product { Id = 1 }),
        ["ignored navigation with a foreign key"] = Case(new Customer { CountryCode = "no", Country = new("no") }),
        ["ignored parent outside the value"] = Case(new Customer { Referrer = new() }),
        ["private number"] = Case(new Private<int>().Set(1)),
        ["private list"] = Case(new Private<List<int>>().Set([1])),
        ["private entities"] = Case(new Private<List<Product>>().Set([new()])),
        ["dictionary"] = Case(new Dictionary<string, int>(IgnoreCase) { ["a"] = 1 }),
        ["empty dictionary"] = Case(new[] { new Dictionary<string, int>(IgnoreCase) }),
        ["concurrent dictionary"] = Case(new ConcurrentDictionary<string, int>(IgnoreCase)),
        ["immutable dictionary"] = Case(ImmutableDictionary.Create<string, int>(IgnoreCase)),
        ["sorted set"] = Case(new SortedSet<int>(Comparer<int>.Create((a, b) => b - a)) { 1 }),
        ["set as an interface"] = Case<IEnumerable<string>>(new HashSet<string>(IgnoreCase) { "a" }),
        ["wrapped dictionary"] =
            Case<IReadOnlyDictionary<string, int>>(new Dictionary<string, int>(IgnoreCase).AsReadOnly()),
        ["true as an object"] = Case<object>(true),
        ["objects"] = Case(new Dictionary<string, object?> { ["a"] = new Address("Elm") }),
        ["extension data"] = Case(new Customer { Rest = new() { ["a"] = 1 } }),
        ["half of a surrogate pair"] = Case(new[] { "\ud800" }),
        ["kind that a converter changes"] = Case(new Stamped(Noon)),
        ["ignored member in a union"] = Case<Choice[]>([new Ignored<int> { Value = 1 }]),
        ["ignored entity in a union"] = Case<Either<Ignored<Product>>[]>([new Ignored<Product> { Value = new() }]),
        ["read-only entities in a union"] = Case<Either<Basket>[]>([new Basket { Products = { new() { Id = 1 } } }]),
        ["only private state in a union"] = Case<Either<Token>[]>([new Token(1)]),
        ["case of a closed class"] = Case<Payment>(new Card(7)),
        ["default that a type ignores"] = Case(new Sparse { Count = 0 }),
        ["read-only set with a comparer"] = Case<IReadOnlySet<string>>(new HashSet<string>(IgnoreCase) { "a" }),
    };

    private static readonly Dictionary<string, Func<Trio, Task<bool>>> Equal = new()
    {
        ["ignored null"] = Ignoring<string?>(null),
        ["ignored member with its default"] = Case(new Customer()),
        ["ignored parent"] = Case(Customer.CreateOwnReferrer()),
        ["ignored delegate"] = Ignoring<Action>(() => { }),
        ["private service"] = Case(new Private<ILogger>().Set(NullLogger.Instance)),
        ["private lock"] = Case(new Private<object>().Set(new())),
        ["results that are computed on demand"] = Case(Product.CreateUsed()),
        ["set of references"] = Case<ICollection<Product>>(
            new HashSet<Product>(ReferenceEqualityComparer.Instance) { new() { Id = 1 } }),
        ["ordinal dictionary"] = Case(new Dictionary<string, int>(StringComparer.Ordinal) { ["a"] = 1 }),
        ["concurrent dictionary"] = Case<IDictionary<string, int>>(new ConcurrentDictionary<string, int> { ["a"] = 1 }),
        ["frozen dictionary"] =
            Case<IReadOnlyDictionary<string, int>>(new Dictionary<string, int> { ["a"] = 1 }.ToFrozenDictionary()),
        ["comparer that a constructor sets"] = Case(new Headers { ["a"] = "b" }),
        ["JSON as an object"] = Case(new object?[] { JsonElement.Parse("""{ "a": 1 }"""), null }),
        ["times"] = Case((Noon, Noon.ToLocalTime(), new DateTimeOffset(Noon, TimeSpan.FromHours(2)))),
        ["kind that a converter keeps"] = Case(new Stamped(DateTime.SpecifyKind(Noon, DateTimeKind.Utc))),
        ["value of a converter"] = Case(new Host(IPAddress.Parse("127.0.0.2"))),
        ["iterator"] = Case(Count(2)),
        ["object in a union"] = Case<Choice>(new Ignored<int>()),
        ["text in a union"] = Case<Choice>("a"),
        ["list in a union"] = Case<Choice>(new List<int> { 1 }),
        ["entities in a union"] = Case<Either<List<Product>>>(new List<Product> { new() { Id = 1 } }),
        ["union with a classifier"] = Case<Classified>(new Address("Elm")),
        ["case of a polymorphic closed class"] = Case<Delivery>(new Parcel(7)),
        ["read-only set"] = Case<IReadOnlySet<int>>(new HashSet<int> { 1 }),
    };

    public static TheoryData<string> UnequalNames => [.. Unequal.Keys];

    public static TheoryData<string> EqualNames => [.. Equal.Keys];

    [Theory]
    [MemberData(nameof(UnequalNames))]
    public void A_value_whose_copy_differs_does_not_reach_other_instances(string name) =>
        Trio.Run(async trio => (await Unequal[name](trio)).ShouldBeFalse());

    [Theory]
    [MemberData(nameof(EqualNames))]
    public void A_value_whose_copy_is_equal_reaches_other_instances(string name) =>
        Trio.Run(async trio => (await Equal[name](trio)).ShouldBeTrue());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Ignored_data_is_noticed_with_a_generated_context_and_with_another_serializer(bool isGenerated) =>
        Trio.Run(
            async trio =>
            {
                (await Case(new Customer { Home = { Street = "Elm" } })(trio)).ShouldBeFalse();
                await trio.A.RemoveAsync(Key);
                (await Case(new Customer { CountryCode = "no", Country = new("no") })(trio)).ShouldBeFalse();
                await trio.A.RemoveAsync(Key);
                (await Case(Customer.CreateOwnReferrer())(trio)).ShouldBeTrue();
            },
            more: pinyon => _ = isGenerated
                ? pinyon.AddJsonContext(CustomerJson.Default)
                : pinyon.AddSerializer(new ContractSerializer<Customer>()));

    [Fact]
    public void The_caller_whose_factory_ran_receives_its_object_and_can_change_it() => Trio.Run(async trio =>
    {
        var loaded = new Customer { CountryCode = "no" };

        Customer received = await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(loaded));
        received.CountryCode = "se";

        received.ShouldBeSameAs(loaded);
        foreach (var cache in trio.All) (await cache.TryGetAsync<Customer>(Key)).Value!.CountryCode.ShouldBe("no");
    });

    [Fact]
    public void Callers_do_not_share_the_content_of_a_union() => Trio.Run(async trio =>
    {
        await trio.A.SetAsync<Choice>(Key, new List<int> { 1 });

        for (int i = 0; i < 3; i++)
        {
            var list = (List<int>)(await trio.A.TryGetAsync<Choice>(Key)).Value.Value!;
            list.ShouldBe([1]);
            list.Add(2);
        }
    });

    [Fact]
    public void A_sequence_that_can_be_enumerated_only_once_reaches_its_caller() => Trio.Run(async trio =>
    {
        var queue = new Queue<Address>([new("Elm"), new("Oak")]);

        (await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(Drain()))).ShouldBe([new("Elm"), new("Oak")]);

        IEnumerable<Address> Drain()
        {
            while (queue.TryDequeue(out Address? address)) yield return address;
        }
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Callers_that_wait_for_a_mutable_value_without_a_copy_run_their_own_factories(bool isBatch) =>
        Trio.Run(async trio =>
        {
            Ignored<Uncopyable>[] values = await Task.WhenAll(Enumerable.Range(1, 9).Select(GetAsync));

            values.Select(each => each.Value!.Caller).ShouldBe(Enumerable.Range(1, 9));

            async Task<Ignored<Uncopyable>> GetAsync(int caller)
            {
                PinyonHybridCache cache = trio.All[caller % 3];
                if (!isBatch) return await cache.GetOrCreateAsync(Key, _ => LoadAsync(caller));
                var batch = await cache.GetOrCreateAsync<Ignored<Uncopyable>>(
                    [Key],
                    async (_, _) => new Dictionary<string, Ignored<Uncopyable>> { [Key] = await LoadAsync(caller) });
                return batch[Key];
            }

            async ValueTask<Ignored<Uncopyable>> LoadAsync(int caller)
            {
                await trio.PassAsync(0.5);
                return new() { Value = new(caller, () => { }) };
            }
        });

    [Fact]
    public void A_typed_group_loads_ignored_data_for_each_caller_and_refuses_to_store_it() => Trio.Run(
        async trio =>
        {
            foreach (var group in trio.Nodes.Select(node => node.Get<ITypedGroup<Ignored<string>>>()))
            {
                (await group.GetAsync(Key))!.Value.ShouldBe(Key);
                await Assert.ThrowsAsync<NotSupportedException>(
                    () => group.SetAsync(Key, new() { Value = "" }).AsTask());
            }
        },
        more: pinyon => pinyon.AddTypedGroup<Ignored<string>, Loader>("typed"));

    private static IEnumerable<int> Count(int end)
    {
        for (int i = 0; i < end; i++) yield return i;
    }

    private static Func<Trio, Task<bool>> Ignoring<T>(T value) => Case(new Ignored<T> { Value = value });

    // Returns a test that loads the value on one instance, and returns whether another instance finds it.
    private static Func<Trio, Task<bool>> Case<T>(T value) => async trio =>
    {
        T loaded = await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(value));
        bool isFound = (await trio.B.TryGetAsync<T>(Key)).Found;
        if (!isFound) ReferenceEquals(loaded, value).ShouldBeTrue();
        return isFound;
    };

    internal interface IPlace;

    internal sealed record Uncopyable(int Caller, Action Callback);

    internal sealed record Address(string Street) : IPlace
    {
        public string Street { get; set; } = Street;
    }

    internal sealed record Country(string Code);

    internal sealed record Stamped([property: JsonConverter(typeof(UtcConverter))] DateTime At);

    internal sealed record Host([property: JsonConverter(typeof(AddressConverter))] IPAddress Address);

    internal sealed class Headers() : Dictionary<string, string>(IgnoreCase);

    internal sealed class Ignored<T>
    {
        public int Number { get; set; }

        [JsonIgnore]
        public T? Value { get; set; }
    }

    internal sealed class Private<T>
    {
        private T? _state;

        public int Number { get; set; }

        public T? Get() => _state;

        public Private<T> Set(T state)
        {
            _state = state;
            return this;
        }
    }

    internal sealed class Region
    {
        [Key]
        public string Code { get; set; } = "";
    }

    [DataContract]
    internal sealed class Customer
    {
        [DataMember]
        public string? CountryCode { get; set; }

        [JsonIgnore]
        public Country? Country { get; set; }

        [JsonIgnore]
        public Customer? Referrer { get; set; }

        [JsonIgnore]
        public Address Home { get; private set; } = new("");

        [JsonExtensionData]
        public Dictionary<string, object>? Rest { get; set; }

        public static Customer CreateOwnReferrer()
        {
            var customer = new Customer();
            customer.Referrer = customer;
            return customer;
        }

        [OnDeserializing]
        private void Initialize(StreamingContext context) => Home = new("");
    }

    internal sealed class Product
    {
        private int? _requestedHashCode;
        private string? _text;

        public int Id { get; set; }

        [JsonIgnore]
        public string Label => _text ??= $"#{Id}";

        [JsonIgnore]
        public string Path => field ??= $"/{Id}";

        public static Product CreateUsed()
        {
            var product = new Product { Id = 1 };
            _ = (product.Label, product.Path, product.GetHashCode());
            return product;
        }

        public override bool Equals(object? obj) => obj is Product other && other.Id == Id;

        public override int GetHashCode() => _requestedHashCode ??= Id;
    }

    internal sealed class UtcConverter : JsonConverter<DateTime>
    {
        public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetInt64(), DateTimeKind.Utc);

        public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(value.Ticks);
    }

    // Writing an address fills its private field with the text.
    internal sealed class AddressConverter : JsonConverter<IPAddress>
    {
        public override IPAddress Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            IPAddress.Parse(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, IPAddress value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }

    [JsonSerializable(typeof(Customer))]
    internal sealed partial class CustomerJson : JsonSerializerContext;

    private sealed class Loader : ITypedLoader<Ignored<string>>
    {
        public ValueTask<Ignored<string>?> LoadAsync(string key, CancellationToken cancellationToken) =>
            new(new Ignored<string> { Value = key });
    }

    private sealed class ContractSerializer<T> : IHybridCacheSerializer<T>
    {
        private readonly DataContractSerializer _serializer = new(typeof(T));

        public T Deserialize(ReadOnlySequence<byte> source) =>
            (T)_serializer.ReadObject(new MemoryStream(source.ToArray()))!;

        public void Serialize(T value, IBufferWriter<byte> target)
        {
            using var stream = new MemoryStream();
            _serializer.WriteObject(stream, value);
            target.Write(stream.ToArray());
        }
    }

    private union Choice(Ignored<int>, string, List<int>);

    private union Either<T>(T, string);

    private sealed class Basket
    {
        public List<Product> Products { get; } = [];
    }

    private sealed class Token
    {
        private readonly int _secret;

        public Token()
        {
        }

        public Token(int secret) => _secret = secret;

        public override string ToString() => $"{_secret}";
    }

    [JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]
    private union Classified(Address, Country);

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    private closed record Delivery;

    private sealed record Parcel(int Grams) : Delivery;

    private closed record Payment;

    private sealed record Card(int Number) : Payment;

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    private sealed class Sparse
    {
        public int Count { get; set; } = 5;
    }
}
