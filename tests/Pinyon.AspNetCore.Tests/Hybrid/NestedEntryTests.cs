using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests a page whose factory reads a fragment: <see cref="Trio.Key"/>, with the tag "tree".</summary>
public sealed class NestedEntryTests
{
    private static readonly Dictionary<string, PinyonEntryOptions> Options = new()
    {
        ["default"] = new(),
        ["local only"] = new() { IsLocalOnly = true },
        ["L1 only"] = new() { Flags = HybridCacheEntryFlags.DisableDistributedCache },
        ["L2 only"] = new() { Flags = HybridCacheEntryFlags.DisableLocalCache },
    };

    public static MatrixTheoryData<string, int> Fragments => new(Options.Keys, [0, 1, 3]);

    [Theory]
    [MemberData(nameof(Fragments))]
    public void Removing_the_tag_of_a_fragment_removes_the_page(string kind, int earlierReads) => Run(async trio =>
    {
        foreach (PinyonHybridCache cache in new[] { trio.B, trio.A, trio.A }.Take(earlierReads))
        {
            await trio.GetAsync(cache, "old", options: Options[kind]);
        }

        await GetPageAsync(trio.A, () => trio.GetAsync(trio.A, "old", options: Options[kind]));
        await trio.B.RemoveByTagAsync("other");
        await trio.B.RemoveAsync(Trio.Key);
        await ShouldHavePageAsync(trio, "old");

        await trio.B.RemoveByTagAsync("tree");

        await ShouldHavePageAsync(trio, null);
    });

    [Fact]
    public void Without_the_setting_a_page_inherits_nothing() => Trio.Run(async trio =>
    {
        await GetPageAsync(trio.A, () => trio.GetAsync(trio.A, "old"));
        await trio.B.RemoveByTagAsync("tree");
        await ShouldHavePageAsync(trio, "old");
    });

    [Fact]
    public void A_factory_can_ignore_its_dependencies() => Run(async trio =>
    {
        await trio.A.GetOrCreateAsync("page", async (entry, token) =>
        {
            entry.IgnoreDependencies = true;
            return await trio.GetAsync(trio.A, "old", token: token);
        });
        await trio.B.RemoveByTagAsync("tree");
        await ShouldHavePageAsync(trio, "old");
    });

    [Theory]
    [InlineData(1)]
    [InlineData(40)]
    [InlineData(360)]
    [InlineData(1000)]
    public void Tags_pass_through_batches_and_several_levels(int count) => Run(async trio =>
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(i => $"a-rather-long-name:{i}")];
        foreach (string key in keys) await trio.B.SetAsync(key, "old", tags: [key]);
        await GetPageAsync(trio.A, async () => (await trio.A.GetOrCreateAsync<string>(
            ["list", "missing"], async (_, _, token) =>
            {
                foreach (string key in keys) await trio.A.TryGetAsync<string>(key, cancellationToken: token);
                return new Dictionary<string, string> { ["list"] = "old" };
            }))["list"]);
        await ShouldHavePageAsync(trio, "old");

        await trio.B.RemoveByTagAsync(keys[^1]);

        await ShouldHavePageAsync(trio, null);
    });

    [Fact]
    public void A_page_expires_with_its_first_fragment() => Run(async trio =>
    {
        await trio.GetAsync(trio.B, "old", options: new() { Expiration = TimeSpan.FromSeconds(30) });
        await trio.PassAsync(20);
        await GetPageAsync(trio.A, () => trio.GetAsync(trio.A, "new"));

        await trio.PassAsync(9);
        await ShouldHavePageAsync(trio, "old");
        await trio.PassAsync(1.1);
        await ShouldHavePageAsync(trio, null);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void A_page_with_a_stale_fragment_is_not_stored(int secondsToFailure) => Run(async trio =>
    {
        var options = new PinyonEntryOptions
        {
            Expiration = TimeSpan.FromSeconds(1),
            IsFailSafeEnabled = true,
            FactorySoftTimeout = TimeSpan.FromSeconds(1),
        };
        await trio.GetAsync(trio.B, "old", options: options);
        await trio.PassAsync(2);

        // After the first failure, the other instances hit the value that fail-safe has stored again.
        foreach (PinyonHybridCache cache in trio.All)
        {
            (await GetPageAsync(cache, () => trio.GetAsync(cache, null, secondsToFailure, options))).ShouldBe("old");
            await ShouldHavePageAsync(trio, null);
        }
    });

    [Theory]
    [InlineData("expired")]
    [InlineData("too large")]
    [InlineData("invalid key")]
    [InlineData("other cache")]
    [InlineData("failed")]
    public void A_page_with_an_uncacheable_fragment_is_not_stored(string cause) => Run(async trio =>
    {
        var other = trio.Nodes[1].Services.GetRequiredKeyedService<PinyonHybridCache>("other");
        await GetPageAsync(trio.A, async () =>
        {
            await Record.ExceptionAsync(() => cause switch
            {
                "expired" => trio.GetAsync(trio.A, "old", options: new() { Expiration = TimeSpan.Zero }),
                "too large" => trio.GetAsync(trio.A, new string('x', 5 << 20)),
                "invalid key" => trio.A.GetOrCreateAsync("", _ => new ValueTask<string>("old")).AsTask(),
                "other cache" => trio.GetAsync(other, "old"),
                _ => trio.GetAsync(trio.A, value: null),
            });
            return "old";
        });

        await ShouldHavePageAsync(trio, null);
    });

    [Theory]
    [MemberData(nameof(Fragments))]
    [Trait("Tier", "integration")]
    public void A_page_that_is_built_during_a_removal_never_keeps_the_old_fragment(string kind, int seed) =>
        Run(async trio =>
        {
            var random = new Random(seed);
            PinyonHybridCache[] caches = [.. trio.All, (await trio.Cluster.AddClientAsync()).Get<PinyonHybridCache>()];
            for (int round = 0; round < 60; round++)
            {
                foreach (var node in trio.Nodes) trio.Cluster.Delay(node, TimeSpan.FromMilliseconds(random.Next(30)));
                PinyonHybridCache reader = caches[random.Next(caches.Length)];
                for (int i = 0; i < 2; i++) await trio.GetAsync(reader, "old", options: Options[kind]);

                ValueTask removal = caches[random.Next(caches.Length)].RemoveByTagAsync("tree");
                await trio.PassAsync(random.NextDouble() / 4);
                await ReadAsync();
                await removal;

                (await ReadAsync()).ShouldBe($"{round}");

                Task<string> ReadAsync() => GetPageAsync(
                    reader, () => trio.GetAsync(reader, $"{round}", options: Options[kind]), $"page:{round}");
            }
        });

    [Fact]
    public void An_entry_from_an_instance_without_tracking_is_loaded_again() => Trio.Run(async trio =>
    {
        var upgraded = await trio.Cluster.AddAsync(pinyon => pinyon.AddHybridCache(Track));
        await trio.GetAsync(trio.A, "old", options: new PinyonEntryOptions { IsFailSafeEnabled = true });

        (await trio.GetAsync(upgraded.Get<PinyonHybridCache>(), "new")).ShouldBe("new");
        await trio.ShouldAllHaveAsync("new");
    });

    private static void Track(PinyonHybridCacheOptions options) => options.TrackDependencies = true;

    private static void Run(Func<Trio, Task> test) =>
        Trio.Run(test, Track, pinyon => pinyon.AddKeyedHybridCache("other", Track));

    private static Task<string> GetPageAsync(PinyonHybridCache cache, Func<Task<string>> render, string key = "page") =>
        cache.GetOrCreateAsync(key, async _ => await render()).AsTask();

    private static async Task ShouldHavePageAsync(Trio trio, string? page)
    {
        foreach (PinyonHybridCache cache in trio.All) (await cache.TryGetAsync<string>("page")).Value.ShouldBe(page);
    }
}
