using System.Globalization;
using System.Text;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.Configuration;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a group's loader is as fresh as a factory, and so is everything built from its values.</summary>
public sealed class LoaderFreshnessTests
{
    private const int Missing = -1;

    private readonly FakeTimeProvider _clock = new();
    private Func<Task> _afterQuery = static () => Task.CompletedTask;
    private int _loads;
    private int _factoryRuns;

    public static TheoryData<string> Routes =>
        ["typed", "batch", "bytes", "entry of typed", "entry of bytes", "loader of typed", "loader of entry"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_commit_is_visible_on_every_instance_when_it_returns(string route)
    {
        await using Shop shop = await StartAsync(instances: 2);

        // The read of a cached row waits for the end of its removal, which can overtake the load of a missing row.
        (await ReadAsync(shop, route)).ShouldBe(0);
        for (int cents = 1; cents <= 4; cents++)
        {
            await using (ShopContext db = shop.Open(cents % 2)) await SetPriceAsync(db, id: 1, cents);
            int before = _loads;

            for (int i = 0; i < 6; i++) (await ReadAsync(shop, route, id: 1, instance: i % 2)).ShouldBe(cents);

            (_loads - before).ShouldBe(1);
        }
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_foreign_change_is_visible_within_the_bound(string route)
    {
        await using Shop shop = await StartAsync();
        await ReadAsync(shop, route.Split(' ')[^1]);
        await using (ShopContext db = shop.OpenUnobserved()) await SetPriceAsync(db, id: 1, cents: 7);
        _clock.Advance(TimeSpan.FromSeconds(14));
        for (int i = 0; i < 3; i++) (await ReadAsync(shop, route)).ShouldBe(0);

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await ReadAsync(shop, route)).ShouldBe(7);
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_deleted_row_is_missing_until_it_is_inserted_again(string route)
    {
        await using Shop shop = await StartAsync();
        await using ShopContext db = shop.Open();
        Product product = await db.Products.SingleAsync(each => each.Id == 3, Token);
        await ReadAsync(shop, route, id: 3);
        db.Remove(product);
        await db.SaveChangesAsync(Token);
        (await ReadAsync(shop, route, id: 3)).ShouldBe(Missing);

        db.Add(product);
        await db.SaveChangesAsync(Token);

        (await ReadAsync(shop, route, id: 3)).ShouldBe(0);
    }

    [Fact]
    public async Task A_commit_of_another_row_removes_nothing()
    {
        await using Shop shop = await StartAsync();
        await ReadAsync(shop, "typed");

        await using (ShopContext db = shop.Open()) await SetPriceAsync(db, id: 2, cents: 7);

        (await ReadAsync(shop, "typed"), _loads).ShouldBe((0, 1));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_commit_beats_a_running_load(int writer)
    {
        await using Shop shop = await StartAsync(instances: 2);
        TaskCompletionSource queried = new(), committed = new();
        _afterQuery = () => queried.TrySetResult() ? committed.Task : Task.CompletedTask;
        Task<int> early = ReadAsync(shop, "typed");
        await queried.Task;

        await using (ShopContext db = shop.Open(writer)) await SetPriceAsync(db, id: 1, cents: 7);
        Task<int> late = ReadAsync(shop, "typed", instance: 1);
        committed.SetResult();

        await early;
        (await late, await ReadAsync(shop, "typed")).ShouldBe((7, 7));
    }

    [Theory]
    [InlineData("typed")]
    [InlineData("bytes")]
    public async Task A_nested_load_that_a_commit_overtakes_is_not_stored_and_causes_no_notice(string route)
    {
        await using Shop shop = await StartAsync();
        TaskCompletionSource queried = new(), committed = new();
        _afterQuery = () => queried.TrySetResult() ? committed.Task : Task.CompletedTask;
        ValueTask<int> early = ReadCountedAsync(shop, route, id: 1);
        await queried.Task;

        await using (ShopContext db = shop.Open()) await SetPriceAsync(db, id: 1, cents: 7);
        committed.SetResult();
        await early;

        (await ReadCountedAsync(shop, route, id: 1)).ShouldBe(7);
        shop.Get<DependencyReporter>().Counts.ShouldNotContain(each => each.Key.Cause == "loader_group");
    }

    [Fact]
    public async Task An_entry_is_cached_if_its_factory_has_had_to_load_a_local_object()
    {
        await using Shop shop = await StartAsync(instances: 2);
        var group = shop.Get<ITypedGroup<int, LocalPrice>>();

        for (int read = 0; read < 6; read++) (await ReadEntryAsync(id: 1 + (read / 2))).ShouldBe(0);

        _factoryRuns.ShouldBe(3);
        await using (ShopContext db = shop.Open(1)) await SetPriceAsync(db, id: 1, cents: 7);
        (await ReadEntryAsync(id: 1)).ShouldBe(7);

        ValueTask<int?> ReadEntryAsync(int id) => shop.Get<HybridCache>().GetOrCreateAsync(
            $"local:{id}",
            async token =>
            {
                Interlocked.Increment(ref _factoryRuns);
                return (await group.GetAsync(id, token))!.Cents;
            },
            cancellationToken: Token);
    }

    [Fact]
    public async Task A_group_can_opt_out()
    {
        await using Shop shop = await StartAsync(instances: 1, group => group.IgnoreDependencies = true);
        await ReadAsync(shop, "typed");

        await using (ShopContext db = shop.Open()) await SetPriceAsync(db, id: 1, cents: 7);
        _clock.Advance(TimeSpan.FromSeconds(30));

        (await ReadAsync(shop, "typed")).ShouldBe(0);
    }

    [Fact]
    public async Task A_group_that_has_opted_out_limits_no_entry_while_it_keeps_its_earlier_tracking()
    {
        await using Shop shop = await StartAsync(instances: 1, group => group.IgnoreDependencies = true);
        await ReadAsync(shop, "typed");
        shop.Get<PinyonNode>().GetGroup("typed").Api.Options.Tracking = DependencyTracking.Entries;

        for (int i = 0; i < 2; i++) await ReadCountedAsync(shop, "typed", id: 99);

        _factoryRuns.ShouldBe(1);
    }

    [Theory]
    [InlineData("typed")]
    [InlineData("bytes")]
    public async Task A_notice_names_the_group_that_keeps_an_entry_from_being_cached(string route)
    {
        await using Shop shop = await StartAsync();

        for (int i = 0; i < 2; i++) await ReadCountedAsync(shop, route, id: 99);

        _factoryRuns.ShouldBe(2);
        string message =
            shop.Get<DependencyReporter>().Counts.Single(each => each.Key.Cause is "loader_group").Key.Message;
        message.ShouldContain($"'{route}'");
        message.ShouldContain("IgnoreDependencies");
    }

    [Fact]
    public async Task A_replayed_removal_of_loaded_values_removes_the_entries_that_were_built_from_their_group()
    {
        await using Shop shop = await StartAsync();
        await using (ShopContext db = shop.Open()) await SetPriceAsync(db, id: 1, cents: 7);
        await ReadAsync(shop, "typed");
        for (int i = 0; i < 2; i++) await ReadCountedAsync(shop, "typed", id: 1);
        _factoryRuns.ShouldBe(1);
        CacheGroup[] groups = [shop.Get<PinyonNode>().GetGroup("typed"), shop.Get<PinyonNode>().GetGroup("hybrid")];

        groups[0].Api.Removals.RemoveTagLater("failed");
        await Wait.UntilAsync(() => !groups.Any(group => group.Api.Removals.HasPending));

        await ReadCountedAsync(shop, "typed", id: 1);
        _factoryRuns.ShouldBe(2);
    }

    private static async Task SetPriceAsync(ShopContext db, int id, int cents)
    {
        (await db.Products.SingleAsync(each => each.Id == id, Token)).Cents = cents;
        await db.SaveChangesAsync(Token);
    }

    private async Task<int> ReadAsync(Shop shop, string route, int id = 1, int instance = 0)
    {
        IServiceProvider services = shop.Instances[instance].Services;
        return route.Split(' ') switch
        {
            ["bytes"] => await services.GetRequiredKeyedService<ICacheGroup>(route).GetAsync($"{id}", Token) is { } row
                ? int.Parse(row.Bytes.Span, CultureInfo.InvariantCulture)
                : Missing,
            ["entry"] => await ReadEntryAsync(services, id) ?? Missing,
            ["entry", _, var inner] => await services.GetRequiredService<HybridCache>().GetOrCreateAsync(
                $"outer:{id}", async _ => await ReadAsync(shop, inner, id, instance), cancellationToken: Token),
            _ => await GetGroup(services, route).GetAsync(id, Token) ?? Missing,
        };
    }

    private ValueTask<int> ReadCountedAsync(Shop shop, string route, int id) =>
        shop.Get<HybridCache>().GetOrCreateAsync(
            $"counted:{id}",
            async _ =>
            {
                Interlocked.Increment(ref _factoryRuns);
                return await ReadAsync(shop, route, id);
            },
            cancellationToken: Token);

    private static ITypedGroup<int, int?> GetGroup(IServiceProvider services, string name) =>
        services.GetRequiredKeyedService<ITypedGroup<int, int?>>(name);

    private ValueTask<int?> ReadEntryAsync(IServiceProvider services, int id) => services
        .GetRequiredService<HybridCache>()
        .GetOrCreateAsync($"{id}", async token => await QueryAsync(id, services, token));

    private async Task<int?> QueryAsync(int id, IServiceProvider services, CancellationToken token)
    {
        Interlocked.Increment(ref _loads);
        await using ShopContext db =
            await services.GetRequiredService<IDbContextFactory<ShopContext>>().CreateDbContextAsync(token);
        Product? product = await db.Products.AsNoTracking().FirstOrDefaultAsync(each => each.Id == id, token);
        await _afterQuery();
        return product?.Cents;
    }

    private async Task<Shop> StartAsync(int instances = 1, Action<GroupOptions>? configure = null)
    {
        Shop shop = await Shop.StartAsync(connection: null, instances, pinyon =>
        {
            pinyon.Services.AddSingleton<TimeProvider>(_clock).AddSingleton(this);
            pinyon.AddGroup<int, IServiceProvider, int?>("typed", QueryAsync, configure)
                .AddGroup<ByteLoader>("bytes", group => group.TimeToLive = Timeout.InfiniteTimeSpan)
                .AddGroup("loader of typed", (int id, IServiceProvider services, CancellationToken token) =>
                    GetGroup(services, "typed").GetAsync(id, token))
                .AddGroup("loader of entry", (int id, IServiceProvider services, CancellationToken _) =>
                    ReadEntryAsync(services, id))
                .AddGroup("local", async (int id, IServiceProvider services, CancellationToken token) =>
                    new LocalPrice(await QueryAsync(id, services, token)))
                .AddBatchGroup("batch", (IReadOnlyList<int> ids, ShopContext db, CancellationToken token) =>
                {
                    Interlocked.Increment(ref _loads);
                    return db.Products.Where(each => ids.Contains(each.Id))
                        .ToDictionaryAsync(each => each.Id, each => (int?)each.Cents, token);
                });
        });
        await shop.WaitForSlotsAsync();
        return shop;
    }

    /// <summary>An object that JSON cannot create.</summary>
    private sealed class LocalPrice(int? price)
    {
        public int? Cents { get; private set; } = price;
    }

    private sealed class ByteLoader(LoaderFreshnessTests test, IServiceProvider services) : IGroupLoader
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken)
        {
            int id = int.Parse(key.Bytes.Span, CultureInfo.InvariantCulture);
            return await test.QueryAsync(id, services, cancellationToken) is { } cents
                ? LoadResult.Found(Encoding.UTF8.GetBytes($"{cents}"))
                : LoadResult.NotFound;
        }
    }
}
