using Microsoft.EntityFrameworkCore.Storage.ValueConversion;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests values that may be old without any commit: entities of unknown age, and queries by time.</summary>
public sealed class ShortLivedValueTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    public static MatrixTheoryData<bool, string> Routes =>
        new([false, true], ["set", "factory", "batch", "wrapped", "other row"]);

    public static MatrixTheoryData<bool, string, bool> Times => new(
        [false, true], ["DateTime", "list", "raw", "text", "TimeOnly", "DateTimeOffset", "converted"], [false, true]);

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task An_entity_that_was_loaded_earlier_lives_briefly_and_until_a_save(bool usesPostgres, string how)
    {
        await using Shop shop = await StartAsync(usesPostgres);
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        await using ShopContext db = shop.Open();
        Brand brand = await db.Brands.SingleAsync(each => each.Id == 1);
        PinyonBatchFactory<Brand> batch = (_, _, _) => new(new Dictionary<string, Brand> { ["key"] = brand });

        await (how switch
        {
            "set" => cache.SetAsync("key", brand).AsTask(),
            "batch" => cache.GetOrCreateAsync(["key"], batch).AsTask(),
            "wrapped" => shop.ReadAsync("key", _ => new Page(new() { ["first"] = [brand] })),
            "other row" => shop.ReadAsync("key", own => new[] { own.Brands.Find(2), brand }),
            _ => (Task)shop.ReadAsync("key", _ => brand),
        });

        (await GetLifeAsync(shop)).ShouldNotBeNull().ShouldBeLessThanOrEqualTo(TimeSpan.FromSeconds(5));
        brand.Rank++;
        await db.SaveChangesAsync();
        (await GetLifeAsync(shop)).ShouldBeNull();
    }

    [Fact]
    public async Task An_entity_that_is_set_before_any_query_lives_briefly()
    {
        await using Shop shop = await StartAsync(usesPostgres: false);

        await shop.Get<PinyonHybridCache>().SetAsync("key", new CardPayment { Id = 1 });

        (await IsLongLivedAsync(shop)).ShouldBeFalse();
    }

    [Theory]
    [InlineData("set without entities")]
    [InlineData("set of an owned type")]
    [InlineData("by key")]
    [InlineData("by unique index")]
    [InlineData("by part of a key")]
    [InlineData("table")]
    [InlineData("included")]
    [InlineData("raw")]
    [InlineData("view")]
    [InlineData("nested")]
    [InlineData("ignored")]
    public async Task Other_values_keep_their_lifetime(string how)
    {
        await using Shop shop = await StartAsync(usesPostgres: false);
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();

        await (how switch
        {
            "set without entities" => cache.SetAsync("key", new Page(new() { ["first"] = [] })).AsTask(),
            "set of an owned type" => cache.SetAsync("key", new Size()).AsTask(),
            "by key" => shop.ReadAsync("key", db => db.Labels.Find(Label.IdOf(1))),
            "by unique index" => shop.ReadAsync("key", db => db.Brands.Single(brand => brand.Slug == "s1")),
            "by part of a key" => shop.ReadAsync("key", db => db.Stocks.Where(stock => stock.Store == 2).ToList()),
            "table" => shop.ReadAsync("key", db => db.Brands.AsNoTracking().ToList()),
            "included" => shop.ReadAsync(
                "key", db => db.Offers.AsNoTracking().Include(offer => offer.Label).First(offer => offer.Id == 1)),
            "raw" => shop.ReadAsync("key", db => db.Brands.FromSqlRaw("SELECT * FROM Brands").ToList()),
            "view" => shop.ReadAsync("key", db => db.Prices.ToList()),
            "nested" => cache.GetOrCreateAsync("key", _ => IgnoreAsync("inner")).AsTask(),
            _ => (Task)IgnoreAsync("key").AsTask(),
        });

        (await IsLongLivedAsync(shop)).ShouldBeTrue();

        ValueTask<Brand> IgnoreAsync(string key) => cache.GetOrCreateAsync(key, (entry, _) =>
        {
            entry.IgnoreDependencies = true;
            return new ValueTask<Brand>(new Brand { Id = 1 });
        });
    }

    [Theory]
    [MemberData(nameof(Times))]
    public async Task A_time_with_a_fraction_of_a_second_counts_as_the_clock(
        bool usesPostgres, string how, bool hasFraction)
    {
        Shop? started = null;
        await using Shop shop = started = await StartAsync(usesPostgres, pinyon => pinyon
            .AddEntityFrameworkCore<TicksContext>().Services
            .AddDbContextFactory<TicksContext>(options => started!.UseDatabase(options)));
        await using TicksContext ticks = shop.Get<IDbContextFactory<TicksContext>>().CreateDbContext();
        DateTime time = DateTime.UnixEpoch.AddMilliseconds(hasFraction ? 1250 : 1000);
        DateTime[] times = [DateTime.UnixEpoch, time];
        string text = $"{time:O}";

        await shop.ReadAsync("key", db => how switch
        {
            "list" => db.Offers.Count(offer => EF.Parameter(times).Contains(offer.SaleEnds)),
            "raw" => db.Offers.FromSql($"""SELECT * FROM "Offers" WHERE "SaleEnds" > {time}""").Count(),
            "text" => db.Brands.Count(brand => brand.Slug == text),
            "TimeOnly" => CountWith(db, TimeOnly.FromDateTime(time)),
            "DateTimeOffset" => CountWith(db, new DateTimeOffset(time)),
            "converted" => ticks.Offers.Count(offer => offer.Cents > time),
            _ => db.Offers.Count(offer => offer.SaleEnds > time),
        });

        (await IsLongLivedAsync(shop)).ShouldBe(!hasFraction);

        static int CountWith(ShopContext db, object value) =>
            db.Offers.FromSql($"""SELECT * FROM "Offers" WHERE {value} IS NOT NULL""").Count();
    }

    private static async Task<TimeSpan?> GetLifeAsync(Shop shop) =>
        (await shop.Get<PinyonNode>().GetGroup("hybrid").ExplainAsync("key")).TimeToLive;

    private static async Task<bool> IsLongLivedAsync(Shop shop) => await GetLifeAsync(shop) > TimeSpan.FromSeconds(5);

    private async Task<Shop> StartAsync(bool usesPostgres, Action<PinyonBuilder>? configure = null) =>
        await Shop.StartAsync(usesPostgres ? await postgres.NewDatabaseAsync() : null, configure: configure);

    internal sealed record Page(Dictionary<string, List<Brand>> Sections);

    /// <summary>Reads an integer column as a time.</summary>
    internal sealed class TicksContext(DbContextOptions<TicksContext> options) : DbContext(options)
    {
        public DbSet<TicksRow> Offers => Set<TicksRow>();

        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<TicksRow>().Property(row => row.Cents).HasConversion<DateTimeToTicksConverter>();
    }

    internal sealed record TicksRow(int Id, DateTime Cents);
}
