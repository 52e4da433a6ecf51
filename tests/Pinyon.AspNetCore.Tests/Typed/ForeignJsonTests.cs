using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests how a typed group reads JSON that another program has written.</summary>
[Collection(typeof(RunsAlone))]
public sealed partial class ForeignJsonTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("""{"name":"pine","cents":250}""", "pine", 250, false)]
    [InlineData("""{"name":"pine","cents":250}""", "pine", 250, true)]
    [InlineData("""{"NAME":"pine","height":7}""", "pine", 0, false)]
    [InlineData("{}", null, 0, false)]
    public void Names_match_without_regard_to_case(string json, string? name, int cents, bool isGenerated) =>
        Run<Item>(json, isGenerated, async items =>
        {
            for (int i = 0; i < 3; i++) (await items.GetAsync("k")).ShouldBe(new Item(name, cents));
        });

    [Fact]
    public void Each_copy_of_a_mutable_object_is_read_in_the_same_way() =>
        Run<Order>("""{"items":[{"name":"pine"}]}""", isGenerated: false, async orders =>
        {
            for (int i = 0; i < 3; i++) (await orders.GetAsync("k"))!.Items.ShouldBe([new Item("pine", 0)]);
        });

    [Theory]
    [InlineData("""{"error":"quota"}""", false)]
    [InlineData("""{"error":"quota"}""", true)]
    [InlineData("""{"items":[{"name":"pine"},{"error":"quota"}]}""", false)]
    [InlineData("""{"byName":{"pine":{"error":"quota"}}}""", false)]
    [InlineData("quota", false)]
    public void An_object_without_any_known_member_is_an_error_and_stays(string json, bool isGenerated) =>
        Run<Order>(json, isGenerated, async orders =>
        {
            await Assert.ThrowsAsync<JsonException>(async () => await orders.GetAsync("k", Cancellation));
            await Assert.ThrowsAsync<JsonException>(async () => await orders.GetIfPresentAsync("k", Cancellation));

            (await orders.GetManyAsync(["k", "missing"])).Select(each => each.Error?.Failure)
                .ShouldBe([CacheFailure.WrongType, null]);
            Encoding.UTF8.GetString((await orders.Untyped.GetIfPresentAsync("k"))!.Value.Bytes.Span).ShouldBe(json);
        });

    [Fact]
    public void Types_that_accept_other_names_are_read()
    {
        const string Json = """{"error":"quota"}""";

        Run<Dictionary<string, string>>(Json, isGenerated: false, async group =>
            (await group.GetAsync("k"))!["error"].ShouldBe("quota"));
        Run<Open>(Json, isGenerated: false, async group => (await group.GetAsync("k"))!.Rest!.Count.ShouldBe(1));
        Run<Shape>("""{"$type":"circle","Radius":2}""", isGenerated: false, async group =>
            (await group.GetAsync("k")).ShouldBe(new Circle(2)));
    }

    [Theory]
    [InlineData("""{"$type":"circle","error":"quota"}""")]
    [InlineData("""{"$type":7,"item":{"error":"quota"}}""")]
    public void The_members_of_a_derived_type_are_checked(string json) =>
        Run<Shape>(json, isGenerated: false, group =>
            Assert.ThrowsAsync<JsonException>(async () => await group.GetAsync("k", Cancellation)));

    [Theory]
    [InlineData("""{"$type":"circle","radius":2}""", 2)]
    [InlineData("""{"$type":"circle"}""", 0)]
    public void The_members_of_a_derived_type_match_like_others(string json, int radius) =>
        Run<Shape>(json, isGenerated: false, async group => (await group.GetAsync("k")).ShouldBe(new Circle(radius)));

    [Fact]
    public void An_L1_hit_is_not_checked_again()
    {
        var order = new Order([.. Enumerable.Repeat(new Item("pine", 1), 100)], []);
        Run<Order>(JsonSerializer.Serialize(order), isGenerated: false, async orders =>
        {
            await orders.SetAsync("own", order);

            (await MeasureHitAsync("k")).ShouldBeLessThan(await MeasureHitAsync("own") + 1000);

            async Task<long> MeasureHitAsync(string key)
            {
                for (int i = 0; i < 3; i++) await orders.GetAsync(key);
                long before = Allocations.OnThisThread();
                await orders.GetAsync(key);
                return Allocations.OnThisThread() - before;
            }
        });
    }

    [Fact]
    public void Members_that_differ_only_in_case_are_matched_exactly() =>
        Run<Twins>("""{"a":1,"A":2}""", isGenerated: false, async group =>
            (await group.GetAsync("k")).ShouldBe(new Twins { Lower = 1, Upper = 2 }));

    private static void Run<T>(string json, bool isGenerated, Func<ITypedGroup<string, T>, Task> test)
        where T : class => VirtualCluster.Run(
        nodes: 1,
        pinyon =>
        {
            pinyon.AddGroup("foreign", (string _, CancellationToken _) => Task.FromResult<T>(null!));
            if (isGenerated) pinyon.AddJsonContext(GeneratedJson.Default);
        },
        async cluster =>
        {
            ITypedGroup<string, T> group = cluster.Nodes[0].Get<ITypedGroup<string, T>>();
            await group.Untyped.SetAsync("k", new CacheValue(Encoding.UTF8.GetBytes(json)));
            await test(group);
        });

    internal sealed record Item(string? Name, int Cents);

    internal sealed record Order(List<Item> Items, Dictionary<string, Item> ByName) : IJsonOnDeserialized
    {
        public void OnDeserialized()
        {
            // A type with a callback has no copier, so each L1 hit deserializes its bytes.
        }
    }

    private sealed class Open
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }

    [JsonDerivedType(typeof(Circle), "circle")]
    [JsonDerivedType(typeof(Label), 7)]
    private record Shape;

    private sealed record Label(Item Item) : Shape;

    private sealed record Circle(int Radius) : Shape;

    private sealed record Twins
    {
        [JsonPropertyName("a")]
        public int Lower { get; init; }

        [JsonPropertyName("A")]
        public int Upper { get; init; }
    }

    [JsonSerializable(typeof(Order))]
    internal sealed partial class GeneratedJson : JsonSerializerContext;
}
