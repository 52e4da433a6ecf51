using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that PostgreSQL's counters renew a group's loaded rows, while no change is unexplained.</summary>
public sealed class ConfirmedRowTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private static readonly string[] Groups = ["single", "batch", "entities", "bytes"];

    private readonly FakeTimeProvider _clock = new();
    private string _connection = "";
    private int _loads;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_row_is_loaded_again_only_after_a_change_or_at_the_end_of_its_lifetime()
    {
        await using Shop shop = await StartAsync(group => group.TimeToLive = TimeSpan.FromSeconds(100));
        int first = await CountLoadsAsync(shop, expectedCents: 0);
        first.ShouldBe(Groups.Length + 1);

        // A commit of another row is explained.
        for (int round = 0; round < 4; round++)
        {
            await using (ShopContext db = shop.Open(round % 2)) Workload.Changes["update by key"](db, 2, round);
            await AgeAsync(shop, seconds: 20);
            (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);
        }

        await AgeAsync(shop, seconds: 20);
        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(first);

        // A commit of the row ends a renewed entry, and an expired one.
        await AgeAsync(shop, seconds: 20);
        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);
        await using (ShopContext db = shop.Open()) Workload.Changes["update by key"](db, 1, 5);
        await CountLoadsAsync(shop, expectedCents: 5);
        await AgeAsync(shop, seconds: 20);
        await using (ShopContext db = shop.Open(1)) Workload.Changes["update by key"](db, 1, 6);
        await shop.ReadCountersAsync();
        await CountLoadsAsync(shop, expectedCents: 6);
    }

    [Fact]
    public async Task A_foreign_change_to_a_renewed_row_is_visible_within_the_bound()
    {
        await using Shop shop = await StartAsync(group => group.TimeToLive = Timeout.InfiniteTimeSpan);
        await CountLoadsAsync(shop, expectedCents: 0);
        await AgeAsync(shop, seconds: 20);
        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);
        CacheEntry? renewed = await GetBytes(shop, 0).GetAsync("1", Token);
        renewed.ShouldNotBeNull().TimeToLive.ShouldNotBeNull().TotalSeconds.ShouldBeLessThanOrEqualTo(15);

        await ExecuteAsync(_connection, """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""");
        _clock.Advance(TimeSpan.FromSeconds(15));

        await CountLoadsAsync(shop, expectedCents: 7);
    }

    [Theory]
    [InlineData("refresh")]
    [InlineData("purge")]
    public async Task A_confirmation_replaces_no_refresh_and_no_purge(string cause)
    {
        await using Shop shop = await StartAsync(group =>
        {
            group.StaleIfError = TimeSpan.FromMinutes(5);
            if (cause is "refresh") group.RefreshAfter = TimeSpan.FromSeconds(30);
        });
        int first = await CountLoadsAsync(shop, expectedCents: 0);
        await AgeAsync(shop, seconds: 20);
        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);

        foreach (string group in cause is "purge" ? Groups : [])
        {
            await shop.Get<PinyonNode>().GetGroup(group).SoftPurgeAsync("1", cancellationToken: Token);
        }

        await AgeAsync(shop, seconds: 20);

        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(first);
    }

    [Fact]
    public async Task An_application_needs_no_HybridCache_for_renewals()
    {
        await using Shop shop = await StartAsync(
            _ => { }, pinyon => pinyon.AddHybridCache(options => options.TrackDependencies = false));
        await CountLoadsAsync(shop, expectedCents: 0);

        await using (ShopContext db = shop.Open()) Workload.Changes["update by key"](db, 2, 5);
        await AgeAsync(shop, seconds: 20);

        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);
        await ExecuteAsync(_connection, """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""");
        _clock.Advance(TimeSpan.FromSeconds(15));
        await CountLoadsAsync(shop, expectedCents: 7);
    }

    [Fact]
    public async Task Objects_are_renewed_although_their_call_had_other_keys_than_the_owners()
    {
        await using Shop shop = await StartAsync(_ => { }, pinyon => pinyon.AddBatchGroup<int, Price>(
            "prices",
            (int[] ids, ShopContext db) =>
            {
                Interlocked.Increment(ref _loads);
                return db.Products.Where(product => ids.Contains(product.Id))
                    .Select(product => new { product.Id, product.Cents })
                    .ToDictionaryAsync(row => row.Id, row => new Price().With(row.Cents), Token);
            }));
        ITypedGroup<int, Price>[] groups = [GetGroup<Price>(shop, "prices", 0), GetGroup<Price>(shop, "prices", 1)];
        for (int id = 1; id <= 3; id++) await groups[0].Untyped.GetAsync($"{id}", Token);
        await ReadAllAsync([0, 0, 0]);
        int loads = _loads;

        for (int round = 0; round < 2; round++)
        {
            await AgeAsync(shop, seconds: 20);
            await ReadAllAsync([0, 0, 0]);
        }

        _loads.ShouldBe(loads);
        await using (ShopContext db = shop.Open()) Workload.Changes["update by key"](db, 2, 5);
        await ReadAllAsync([0, 5, 0]);

        async Task ReadAllAsync(int?[] cents)
        {
            foreach (ITypedGroup<int, Price> group in groups)
            {
                (await group.GetManyAsync([1, 2, 3], Token)).Select(each => each.Value!.Cents).ShouldBe(cents);
            }
        }
    }

    // The removal's version lies between those of the load and of the renewal, as after a partition.
    [Fact]
    public async Task A_removal_that_an_owner_has_missed_ends_the_renewals()
    {
        await using Shop shop = await StartAsync(group => group.TimeToLive = Timeout.InfiniteTimeSpan);
        int first = await CountLoadsAsync(shop, expectedCents: 0);
        CacheGroup[] groups = [.. Groups.SelectMany(name => shop.Instances.Select(
            host => host.Services.GetRequiredService<PinyonNode>().GetGroup(name)))];
        ulong missed = groups.Max(group => group.Api.L2.NextVersion());
        await AgeAsync(shop, seconds: 20);
        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(0);

        foreach (CacheGroup group in groups) group.Api.L2.Watermarks.Raise(missed, otherTags: 0, tags: []);
        await AgeAsync(shop, seconds: 20);

        (await CountLoadsAsync(shop, expectedCents: 0)).ShouldBe(first);
    }

    private static CacheGroup GetBytes(Shop shop, int instance) => shop.Get<PinyonNode>(instance).GetGroup("bytes");

    private static ITypedGroup<int, T> GetGroup<T>(Shop shop, string name, int instance) =>
        shop.Instances[instance].Services.GetRequiredKeyedService<ITypedGroup<int, T>>(name);

    // Reads the first product from each group on each instance.
    private async Task<int> CountLoadsAsync(Shop shop, int expectedCents)
    {
        int before = _loads;
        for (int instance = 0; instance < 2; instance++)
        {
            (await GetGroup<int?>(shop, "single", instance).GetAsync(1, Token)).ShouldBe(expectedCents);
            (await GetGroup<int?>(shop, "batch", instance).GetManyAsync([1], Token))[0].Value.ShouldBe(expectedCents);
            (await GetGroup<Price>(shop, "entities", instance).GetAsync(1, Token))!.Cents.ShouldBe(expectedCents);
            (await GetBytes(shop, instance).GetAsync("1", Token))!.Value.Bytes.Length.ShouldBe(expectedCents);
        }

        return _loads - before;
    }

    private Task AgeAsync(Shop shop, int seconds)
    {
        _clock.Advance(TimeSpan.FromSeconds(seconds));
        return shop.ReadCountersAsync();
    }

    private Task<int?> QueryAsync(int id, ShopContext db, CancellationToken token)
    {
        Interlocked.Increment(ref _loads);
        return db.Products.Where(product => product.Id == id).Select(each => (int?)each.Cents).SingleAsync(token);
    }

    private async Task<Shop> StartAsync(Action<GroupOptions> configure, Action<PinyonBuilder>? more = null)
    {
        _connection = await postgres.NewDatabaseAsync();
        Shop shop = await Shop.StartAsync(_connection, instances: 2, pinyon =>
        {
            more?.Invoke(pinyon);
            pinyon.Services.AddSingleton<TimeProvider>(_clock).AddSingleton(this);
            pinyon.AddGroup<int, ShopContext, int?>("single", QueryAsync, configure)
                .AddGroup<ByteLoader>("bytes", configure)
                .AddBatchGroup(
                    "batch",
                    async (IReadOnlyList<int> ids, ShopContext db, CancellationToken token) =>
                        new Dictionary<int, int?> { [ids.Single()] = await QueryAsync(ids[0], db, token) },
                    configure)
                .AddGroup(
                    "entities",
                    async (int id, ShopContext db, CancellationToken token) =>
                        new Price().With(await QueryAsync(id, db, token)),
                    configure);
        });
        await shop.WaitForSlotsAsync();
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        for (int instance = 0; instance < 2; instance++) GetGroup<Price>(shop, "entities", instance);
        return shop;
    }

    private sealed class Price
    {
        public int? Cents { get; private set; }

        public Price With(int? cents)
        {
            Cents = cents;
            return this;
        }
    }

    private sealed class ByteLoader(ConfirmedRowTests test, ShopContext db) : IGroupLoader
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken)
        {
            context.Validator.ShouldBeNull();
            return LoadResult.Found(new byte[(await test.QueryAsync(1, db, cancellationToken))!.Value]);
        }
    }
}
