using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Primitives;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a change that Pinyon does not see is visible within 15 seconds, on every way to a hit.</summary>
public sealed class StalenessBoundTests(Databases databases) : IClassFixture<Databases>
{
    private readonly FakeTimeProvider _clock = new();

    public static MatrixTheoryData<DatabaseKind, string> Routes => new(
        Enum.GetValues<DatabaseKind>(),
        ["L1", "cluster", "batch", "nested", "local-only", "private", "fail-safe", "refresh", "many tags"]);

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_foreign_change_is_visible_within_the_bound(DatabaseKind kind, string route)
    {
        await using Shop shop = await StartAsync(await databases.NewAsync(kind), instances: 2);
        await ReadAsync(shop, route, instance: 0);
        _clock.Advance(TimeSpan.FromSeconds(10));
        await ReadAsync(shop, route, instance: 1);
        await ChangePriceAsync(shop, 7);
        (await ReadAsync(shop, route, instance: 0)).ShouldBe(0);

        _clock.Advance(TimeSpan.FromSeconds(route is "local-only" or "private" ? 15 : 5));

        (await ReadAsync(shop, route, instance: 1), await ReadAsync(shop, route, instance: 0)).ShouldBe((7, 7));
    }

    [Fact]
    public async Task An_entry_inherits_the_age_of_the_entry_from_which_it_is_built()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await ChangePriceAsync(shop, 7);
        _clock.Advance(TimeSpan.FromSeconds(14));
        (await ReadAsync(shop, "nested")).ShouldBe(0);

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await ReadAsync(shop, "nested")).ShouldBe(7);
    }

    [Fact]
    public async Task An_old_entry_is_not_found_and_ends_its_change_token()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        IChangeToken token = await shop.Get<PinyonHybridCache>().GetChangeTokenAsync("price:1");
        _clock.Advance(TimeSpan.FromSeconds(14));
        (await shop.HasPriceAsync(1), token.HasChanged).ShouldBe((true, false));

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await shop.HasPriceAsync(1), token.HasChanged).ShouldBe((false, true));
        IChangeToken next = await shop.Get<PinyonHybridCache>().GetChangeTokenAsync("price:1");
        next.HasChanged.ShouldBeFalse();
        await shop.ReadPriceAsync(1);
        next.HasChanged.ShouldBeTrue();
    }

    [Fact]
    public async Task An_extended_expiration_does_not_make_an_entry_younger()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await ChangePriceAsync(shop, 7);
        _clock.Advance(TimeSpan.FromSeconds(15));

        CacheGroup group = shop.Get<PinyonNode>().GetGroup("hybrid");
        await group.ChangeExpirationAsync("price:1", new ExpirationChange { TimeToLive = TimeSpan.FromDays(1) });

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task An_old_entry_is_loaded_once_in_the_cluster()
    {
        await using Shop shop = await StartAsync(instances: 3);
        await ReadEverywhereAsync();
        _clock.Advance(TimeSpan.FromSeconds(15));

        await ReadEverywhereAsync();

        shop.Loads.ShouldBe(2);

        Task ReadEverywhereAsync() =>
            Task.WhenAll(Enumerable.Range(0, 30).Select(i => Task.Run(() => shop.ReadPriceAsync(1, i % 3))));
    }

    [Fact]
    public async Task A_slow_load_serves_only_the_callers_that_arrive_within_the_bound()
    {
        await using Shop shop = await StartAsync(instances: 2);
        var queried = new TaskCompletionSource();
        var finish = new TaskCompletionSource();
        Task<int> slow = shop.Get<PinyonHybridCache>().GetOrCreateAsync("price:1", async token =>
        {
            await using ShopContext db = shop.Open();
            int cents = (await db.Products.FindAsync([1], token))!.Cents;
            queried.SetResult();
            await finish.Task;
            return cents;
        }).AsTask();
        await queried.Task;
        Task<int>[] early = [shop.ReadPriceAsync(1), shop.ReadPriceAsync(1, instance: 1)];
        await ChangePriceAsync(shop, 7);
        _clock.Advance(TimeSpan.FromSeconds(15));
        Task<int> late = shop.ReadPriceAsync(1);

        finish.SetResult();

        (await slow, await early[0], await late).ShouldBe((0, 0, 7));
        await early[1];
        shop.Loads.ShouldBe(2);
    }

    [Fact]
    public async Task Fail_safe_keeps_the_value_of_an_old_entry()
    {
        await using Shop shop = await StartAsync();
        await ChangePriceAsync(shop, 7);
        await ReadAsync(shop, "fail-safe");
        _clock.Advance(TimeSpan.FromSeconds(20));
        var options = new PinyonEntryOptions { IsFailSafeEnabled = true };

        for (int i = 0; i < 3; i++)
        {
            (await shop.Get<PinyonHybridCache>()
                .GetOrCreateAsync<int>("key", _ => throw new TimeoutException(), options)).ShouldBe(7);
        }

        shop.Loads.ShouldBe(2);
    }

    [Fact]
    public async Task A_value_that_is_not_modified_lives_for_the_bound_again()
    {
        await using Shop shop = await StartAsync();
        await ReadAsync(shop, "fail-safe");
        var options = new PinyonEntryOptions { IsFailSafeEnabled = true };

        foreach (int seconds in (int[])[15, 14, 1])
        {
            _clock.Advance(TimeSpan.FromSeconds(seconds));
            await shop.Get<PinyonHybridCache>().GetOrCreateAsync(
                "key", 0, (_, context, _) => new ValueTask<int>(context.NotModified<int>()), options);
        }

        shop.Loads.ShouldBe(3);
    }

    [Theory]
    [InlineData("own tag")]
    [InlineData("ignored")]
    public async Task An_entry_without_tables_keeps_its_expiration(string kind)
    {
        await using Shop shop = await StartAsync(instances: 2);

        for (int instance = 0; instance < 2; instance++)
        {
            await shop.Get<PinyonHybridCache>(instance).GetOrCreateAsync(
                "key", 0, (_, context, _) => Load(context), tags: kind is "own tag" ? ["db:mine"] : []);
            _clock.Advance(TimeSpan.FromMinutes(4));
        }

        shop.Loads.ShouldBe(1);

        ValueTask<int> Load(PinyonEntryContext context)
        {
            context.IgnoreDependencies = kind is "ignored";
            return new(kind is "ignored" ? QueryPrice(shop, 0) : 0);
        }
    }

    [Fact]
    public async Task An_entry_of_the_first_release_that_depends_on_a_table_is_loaded_again()
    {
        await using Shop shop = await StartAsync();
        CacheGroup group = shop.Get<PinyonNode>().GetGroup("hybrid");

        // Release 0.1.0 stores the tags of a query, and nothing else about it.
        await shop.Get<PinyonHybridCache>().SetAsync("price:1", 5, tags: ["xx:main"]);
        byte[] payload = (await group.GetAsync("price:1"))!.Value.Bytes.ToArray();
        "db:main"u8.CopyTo(payload.AsSpan(payload.AsSpan().IndexOf("xx:main"u8)));
        await group.SetAsync("price:1", new CacheValue(payload, flags: 1, TimeSpan.FromMinutes(5)));

        (await shop.ReadPriceAsync(1), await shop.ReadPriceAsync(1), shop.Loads).ShouldBe((0, 0, 1));
    }

    [Theory]
    [InlineData(2, 1, 0)]
    [InlineData(2, 2, 7)]
    [InlineData(60, 59, 0)]
    [InlineData(60, 60, 7)]
    [InlineData(null, 290, 0)]
    public async Task An_option_changes_the_bound_or_turns_it_off(int? bound, int seconds, int expected)
    {
        await using Shop shop = await Shop.StartAsync(configure: pinyon => pinyon
            .AddEntityFrameworkCore<ShopContext>(options =>
                options.MaxStaleness = bound is null ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(bound.Value))
            .Services.AddSingleton<TimeProvider>(_clock));
        await shop.ReadPriceAsync(1);
        await ChangePriceAsync(shop, 7);

        _clock.Advance(TimeSpan.FromSeconds(seconds));

        (await shop.ReadPriceAsync(1)).ShouldBe(expected);
    }

    private static async Task ChangePriceAsync(Shop shop, int cents)
    {
        await using ShopContext db = shop.OpenUnobserved();
        await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, cents));
    }

    private static int QueryPrice(Shop shop, int instance)
    {
        using ShopContext db = shop.Open(instance);
        return db.Products.Find(1)!.Cents;
    }

    private static async Task<int> ReadAsync(Shop shop, string route, int instance = 0)
    {
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>(instance);
        if (route is "nested") return await cache.GetOrCreateAsync("key", async _ => await ReadInnerAsync());

        PinyonBatchFactory<int> batch =
            (_, _, _) => new(new Dictionary<string, int> { ["key"] = QueryPrice(shop, instance) });
        if (route is "batch") return (await cache.GetOrCreateAsync(["key"], batch))["key"];

        PinyonEntryOptions options = route switch
        {
            "cluster" => new() { Flags = HybridCacheEntryFlags.DisableLocalCache },
            "private" => new() { Flags = HybridCacheEntryFlags.DisableDistributedCache },
            "local-only" => new() { IsLocalOnly = true },
            "fail-safe" => new() { IsFailSafeEnabled = true },
            "refresh" => new() { EagerRefreshThreshold = 0.9f },
            _ => new(),
        };
        IEnumerable<string> tags = Enumerable.Range(0, route is "many tags" ? 400 : 0).Select(i => $"tag{i}");
        return await cache.GetOrCreateAsync("key", _ => new ValueTask<int>(QueryPrice(shop, instance)), options, tags);

        Task<int> ReadInnerAsync() => shop.ReadPriceAsync(1, instance);
    }

    private async Task<Shop> StartAsync(string? connection = null, int instances = 1)
    {
        Shop shop =
            await Shop.StartAsync(connection, instances, pinyon => pinyon.Services.AddSingleton<TimeProvider>(_clock));
        await shop.WaitForSlotsAsync();
        return shop;
    }
}
