using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using NodaTime;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests which values count as damaged by JSON, and what the cache does with them.</summary>
public sealed class LossDetectionTests
{
    private const string Key = Trio.Key;

    private static readonly LocalDate Date = new(2026, 3, 14);
    private static readonly object JsonOptionsKey = typeof(IHybridCacheSerializer<>);

    private static readonly Dictionary<string, Func<Trio, Task<bool>>> Lossy = new()
    {
        ["date"] = Case(Date),
        ["instant"] = Case<Instant?>(Instant.FromUnixTimeSeconds(5)),
        ["last of many"] = Case<List<LocalDate>>([.. new LocalDate[2000], Date]),
        ["dictionary value"] = Case(new Dictionary<int, (int, LocalDate?)> { [1] = (1, Date) }),
        ["lazy sequence"] = Case(Enumerable.Range(0, 2).Select(Date.PlusDays)),
        ["hash set"] = Case(ImmutableHashSet.Create(Date)),
        ["list subclass"] = Case(new Page { Total = 5 }),
        ["nested list subclass"] = Case(new[] { new Page(), new Page { Total = 5 } }),
        ["list subclass as an interface"] = Case<IReadOnlyList<int>>(new Page { Total = 5 }),
        ["derived class"] = Case<Post>(new PinnedPost { Rank = 5 }),
        ["internal property"] = Case(new Post { Revision = 5 }),
        ["omitted default"] = Case(new Post { IsPublic = false }),
        ["reversed stack"] = Case(new Stack<int>([1, 2])),
        ["unreadable collection"] = Case(new[] { 1 }.ToFrozenSet()),
    };

    private static readonly Dictionary<string, Func<Trio, Task<bool>>> Lossless = new()
    {
        ["entity"] = Case(Blog.Create()),
        ["list subclass"] = Case(new Page { Capacity = 100 }),
        ["framework values"] = Case((1.50m, Guid.Empty, new Uri("https://pine.test"), new byte[] { 1 })),
        ["memory"] = Case(new ReadOnlyMemory<float>([1.5f])),
        ["JSON"] = Case((JsonNode.Parse("[1]"), JsonElement.Parse("[2]"))),
        ["anonymous type"] = Case(new { Id = 1, Names = new[] { "a" } }),
        ["collection expression"] = Case<IReadOnlyList<int>>([1, 2]),
        ["observable collection"] = Case(new ObservableCollection<int> { 1 }),
        ["concurrent dictionary"] = Case(new ConcurrentDictionary<int, int>(1, 500) { [400] = 1, [3] = 2, [38] = 3 }),
        ["hash set"] = Case(Enumerable.Range(0, 20).Select(id => new Post { Id = id }).ToImmutableHashSet()),
        ["random sequence"] = Case(Enumerable.Range(0, 2).Select(_ => new Post { Title = $"{Guid.NewGuid()}" })),
    };

    public static TheoryData<string> LossyNames => [.. Lossy.Keys];

    public static TheoryData<string> LosslessNames => [.. Lossless.Keys];

    [Theory]
    [MemberData(nameof(LossyNames))]
    public void A_value_that_JSON_damages_does_not_reach_other_instances(string name) =>
        Trio.Run(async trio => (await Lossy[name](trio)).ShouldBeFalse());

    [Theory]
    [MemberData(nameof(LosslessNames))]
    public void An_ordinary_value_reaches_other_instances(string name) =>
        Trio.Run(async trio => (await Lossless[name](trio)).ShouldBeTrue());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_converters_and_reference_handling_of_the_application_are_respected(bool preserves) => Trio.Run(
        async trio =>
        {
            var post = new Post();
            post.Next = new Post { Next = post };
            (await Case((post, Date))(trio)).ShouldBeTrue();
        },
        more: pinyon => pinyon.Services.AddKeyedSingleton(JsonOptionsKey, new JsonSerializerOptions
        {
            IncludeFields = true,
            ReferenceHandler = preserves ? ReferenceHandler.Preserve : ReferenceHandler.IgnoreCycles,
            Converters = { new DateConverter() },
        }));

    [Fact]
    public void A_lazy_sequence_that_survives_is_enumerated_once() => Trio.Run(async trio =>
    {
        int items = 0;
        (await Case(Enumerable.Range(0, 3).Select(_ => ++items))(trio)).ShouldBeTrue();
        items.ShouldBe(3);
    });

    [Theory]
    [InlineData("set", HybridCacheEntryFlags.None, false)]
    [InlineData("refresh", HybridCacheEntryFlags.None, false)]
    [InlineData("refresh", HybridCacheEntryFlags.None, true)]
    [InlineData("expired", HybridCacheEntryFlags.None, false)]
    [InlineData("expired", HybridCacheEntryFlags.None, true)]
    [InlineData("batch", HybridCacheEntryFlags.None, false)]
    [InlineData("batch", HybridCacheEntryFlags.None, true)]
    [InlineData("expired", HybridCacheEntryFlags.DisableDistributedCacheRead, false)]
    [InlineData("expired", HybridCacheEntryFlags.DisableDistributedCacheRead, true)]
    [InlineData("refresh", HybridCacheEntryFlags.DisableDistributedCache, false)]
    [InlineData("refresh", HybridCacheEntryFlags.DisableDistributedCache, true)]
    public void A_lossy_value_removes_the_lossless_value_before_it(
        string how, HybridCacheEntryFlags flags, bool isKept) =>
        Trio.Run(async trio =>
        {
            var options = new PinyonEntryOptions
            {
                Expiration = TimeSpan.FromSeconds(10),
                EagerRefreshThreshold = 0.1,
                IsFailSafeEnabled = true,
                Flags = flags,
            };
            var evenIfStale = new PinyonEntryOptions { AllowStaleOnReadOnly = true };
            for (int i = 0; i < 100; i++) await trio.A.SetAsync(Key, new Page { i }, options);
            await trio.PassAsync(how is "refresh" ? 2 : 11);
            (await trio.A.TryGetAsync<Page>(Key, evenIfStale)).Found.ShouldBeTrue();

            var page = new Page { Total = 5, Callback = isKept ? null : () => { } };
            if (how is "set") await Assert.ThrowsAsync<NotSupportedException>(SetAsync);
            else if (how is "refresh") (await LoadAsync()).ShouldHaveSingleItem();
            else (await LoadAsync()).ShouldBeSameAs(page);
            await trio.PassAsync(1);

            foreach (PinyonHybridCache cache in trio.All)
            {
                (bool isFound, Page? hit) = await cache.TryGetAsync<Page>(Key, evenIfStale);
                isFound.ShouldBe(isKept && cache == trio.A);
                if (isFound) (hit!.Total, hit.Count).ShouldBe((5, 0));
            }

            async Task SetAsync() => await trio.A.SetAsync(Key, page, options);

            async Task<Page> LoadAsync() => how is "batch"
                ? (await trio.A.GetOrCreateAsync<Page>(
                    [Key, "other"], (keys, _, _) => new(keys.ToDictionary(key => key, _ => page)), options))[Key]
                : await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(page), options);
        });

    [Fact]
    public void Each_lossy_type_is_logged_once_with_the_fix()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                for (int i = 0; i < 3; i++)
                {
                    await trio.A.GetOrCreateAsync("page", _ => ValueTask.FromResult(new Page { Total = 5 }));
                    await trio.A.GetOrCreateAsync("dates", _ => ValueTask.FromResult(new[] { Date }));
                    await trio.PassAsync(11);
                }
            },
            more: pinyon => pinyon.Services.AddSingleton<ILoggerProvider>(log));

        string[] lines = [.. log.Collector.Lines.Where(line => line.Contains(": HybridCache "))];
        lines.Length.ShouldBe(2);
        lines[0].ShouldContain("Page.Total");
        lines[1].ShouldContain("LocalDate.Year");
        lines[1].ShouldContain("Give it a public setter");
    }

    // Returns a test that loads the value on one instance, and returns whether another instance finds it.
    private static Func<Trio, Task<bool>> Case<T>(T value) => async trio =>
    {
        T loaded = await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(value));
        bool isFound = (await trio.B.TryGetAsync<T>(Key)).Found;
        if (isFound) return true;

        if (typeof(T) == typeof(IEnumerable<LocalDate>)) Assert.Equal(value, loaded);
        else Equals(loaded, value).ShouldBeTrue();
        return false;
    };

    internal sealed class Page : List<int>
    {
        public int Total { get; set; }

        internal Action? Callback { get; init; }
    }

    internal class Post
    {
        private string? _slug;
        private int _reads;

        public int Id { get; set; }

        public string Title { get; set; } = "Pines";

        public Post? Next { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsPublic { get; set; } = true;

        [JsonIgnore]
        public Blog? Blog { get; set; }

        public string Slug => _slug ??= Title.ToLowerInvariant();

        public string Nonce => $"{Guid.NewGuid()}:{++_reads}";

        internal int Revision { get; set; }
    }

    internal sealed class PinnedPost : Post
    {
        public int Rank { get; set; }
    }

    internal sealed class Blog
    {
        private readonly List<string> _events = [];
        private readonly Lazy<int> _size;

        public Blog() => _size = new(() => Posts.Count);

        public ICollection<Post> Posts { get; set; } = new HashSet<Post>();

        public IEnumerable<int> PostIds => Posts.Select(post => post.Id);

        public int Size => _size.Value;

        [JsonIgnore]
        public string? Secret { get; init; }

        [JsonIgnore]
        public IReadOnlyList<string> DomainEvents => _events;

        [JsonExtensionData]
        public Dictionary<string, object>? Rest { get; set; }

        internal Action<object, string>? LazyLoader { get; set; }

        public static Blog Create()
        {
            var blog = new Blog { Rest = [], LazyLoader = (_, _) => { } };
            blog.Posts.Add(new Post { Id = 1, Blog = blog });
            return blog;
        }
    }

    private sealed class DateConverter : JsonConverter<LocalDate>
    {
        public override LocalDate Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            LocalDate.FromDateTime(reader.GetDateTime());

        public override void Write(Utf8JsonWriter writer, LocalDate value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToDateTimeUnspecified());
    }
}
