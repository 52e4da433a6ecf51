using Dapper;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests which queries of a factory count as the source of an entity in its value.</summary>
public sealed class EntityCoverageTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_query_that_cannot_have_returned_an_entity_does_not_prolong_its_life()
    {
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync());
        Brand earlier = new() { Id = 1 };
        Dictionary<string, Func<ShopContext, object?>> queries = new()
        {
            ["count"] = db => db.Brands.Count(),
            ["largest key"] = db => db.Brands.Max(brand => brand.Id),
            ["existence"] = db => db.Brands.Any(brand => brand.Id == 1),
            ["other column"] = db => db.Brands.Select(brand => brand.Slug).ToList(),
            ["filter"] = db => db.Offers.Where(offer => offer.Brand.Rank == 0).ToList(),
            ["count and other row"] = db => (db.Brands.Count(), db.Brands.Find(2)),
            ["raw count"] = db => db.Brands.FromSqlRaw("""SELECT * FROM "Brands" """).Count(),
            ["raw other table"] = db => db.Offers.FromSqlRaw("""SELECT * FROM "Offers" """).ToList(),
            ["Dapper count"] = db => Query(db, """SELECT count(*), max("Id") FROM "Brands" """),
            ["Dapper other table"] = db => Query(db, """SELECT * FROM "Offers" """),
            ["Dapper join"] = db => Query(db, """SELECT o.* FROM "Offers" o JOIN "Brands" b ON b."Id" = "BrandId" """),
            ["Dapper subquery"] = db => Query(db, """SELECT * FROM "Offers" WHERE EXISTS (SELECT * FROM "Brands")"""),
            ["nested"] = _ => shop.ReadAsync("inner", db => db.Brands.ToList().Count).GetAwaiter().GetResult(),
        };

        foreach ((string key, Func<ShopContext, object?> query) in queries)
        {
            await shop.ReadAsync(key, db => query(db) is null ? null : earlier);
        }

        (await FindLongLivedAsync(shop, queries.Keys)).ShouldBeEmpty();
    }

    [Fact]
    public async Task An_entity_that_a_query_has_returned_keeps_its_lifetime()
    {
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync());
        await using ShopContext writer = shop.Open();
        writer.AddRange(new CardPayment { Id = 1 }, new Parcel { Id = 1 });
        await writer.SaveChangesAsync();
        string[] keys =
        [
            await ReadAsync("row after count", db => db.Brands.Find(db.Brands.Count())),
            await ReadAsync("projection", db => db.Brands.Select(brand => new Brand { Id = brand.Id }).First()),
            await ReadAsync("page", db => db.Offers.AsNoTracking().Include(offer => offer.Label)
                .OrderBy(offer => offer.Id).Skip(1).First()),
            await ReadAsync("union", db => db.Brands.Where(brand => brand.Rank == 0).Union(db.Brands).First()),
            await ReadAsync("table per type", db => db.Payments.OfType<CardPayment>().First()),
            await ReadAsync("table per concrete type", db => (Parcel)db.Shipments.First()),
            await ReadAsync("raw", db => db.Brands.FromSqlRaw("""SELECT * FROM "Brands" """).ToList()),
            await ReadAsync("composed", db => db.Brands.FromSql($"""SELECT * FROM "Brands" WHERE {1} = 1""").First()),
            await ReadAsync("Dapper", db => Query(db, """select * from public."Brands" """)),
            await ReadAsync("Dapper columns", db => Query(db, """
                -- The brands (with offers).
                SELECT DISTINCT b."Id", "Slug" FROM "Offers" o JOIN "Brands" AS b ON b."Id" = o."BrandId"
                """)),
            await ReadAsync("nested", _ => shop.ReadAsync("inner", db => db.Brands.ToList()).GetAwaiter().GetResult()),
        ];
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        PinyonBatchFactory<Brand> batch = async (_, _, token) =>
            new Dictionary<string, Brand> { ["batch"] = await writer.Brands.AsNoTracking().FirstAsync(token) };
        await cache.GetOrCreateAsync(
            "nested batch",
            async token => (await cache.GetOrCreateAsync(["batch"], batch, null, null, token))["batch"]);
        keys = [.. keys, "batch", "nested batch"];

        (await FindLongLivedAsync(shop, keys)).ShouldBe(keys);

        async Task<string> ReadAsync<T>(string key, Func<ShopContext, T> query)
        {
            await shop.ReadAsync(key, query);
            return key;
        }
    }

    private static List<Brand> Query(ShopContext db, string sql) =>
        [.. db.Database.GetDbConnection().Query<Brand>(sql)];

    private static async Task<List<string>> FindLongLivedAsync(Shop shop, IEnumerable<string> keys)
    {
        List<string> found = [];
        foreach (string key in keys)
        {
            KeyExplanation entry = await shop.Get<PinyonNode>().GetGroup("hybrid").ExplainAsync(key);
            if (entry.TimeToLive > TimeSpan.FromSeconds(5)) found.Add(key);
        }

        return found;
    }
}
