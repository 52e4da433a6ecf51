using Dapper;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that the work of a save in PostgreSQL does not grow with the rest of the database.</summary>
public sealed class SaveCostTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private string _connection = "";

    [Fact]
    public async Task An_insert_does_not_read_the_uncommitted_rows_of_an_import()
    {
        const string indexReads = "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'PK_Offers'";
        await using Shop shop = await StartAsync("SELECT");
        await using var import = new NpgsqlConnection($"{_connection};Pooling=false;Application Name=pinyon-import");
        await import.OpenAsync();
        await import.ExecuteAsync("""
            BEGIN;
            INSERT INTO "Offers" ("Id", "Cents", "Shelf", "SaleEnds", "BrandId", "LabelId")
            SELECT n, 0, 1, "SaleEnds", 1, "LabelId" FROM "Offers", generate_series(1000, 6000) n WHERE "Id" = 1
            """);
        await using ShopContext db = shop.Open();
        var offer = Offer.Create(1);
        offer.Id = 0;
        db.Add(offer);

        await db.SaveChangesAsync();

        (await CountAsync(indexReads)).ShouldBeLessThan(100);
        shop.GetNotices().ShouldBeEmpty();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(200)]
    public async Task A_save_finds_the_rows_of_its_trigger_without_scanning_the_catalog(int otherTables)
    {
        const int saves = 100;
        const string catalogReads =
            "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_sys_tables WHERE relname = 'pg_class'";
        await using Shop shop = await StartAsync($"""
            CREATE FUNCTION reprice() RETURNS trigger LANGUAGE plpgsql
                AS $$BEGIN EXECUTE format('UPDATE %I SET "Cents" = "Cents" + 1', 'Pro' || 'ducts'); RETURN NULL; END$$;
            CREATE TRIGGER reprice AFTER UPDATE ON "Brands" EXECUTE FUNCTION reprice();
            {string.Concat(Enumerable.Range(0, otherTables).Select(i => $"CREATE TABLE other{i} (id int);"))} SELECT
            """);
        long before = await CountAsync(catalogReads);

        for (int round = 1; round <= saves; round++)
        {
            await using ShopContext db = shop.Open();
            await db.Brands.Where(brand => brand.Id == 1).ExecuteUpdateAsync(set => set.SetProperty(b => b.Rank, 1));
            (await shop.ReadPriceAsync(1)).ShouldBe(round);
        }

        // Each new session looks up some relations once, and autovacuum may scan the catalog.
        (await CountAsync(catalogReads) - before).ShouldBeLessThan(saves * 50);
    }

    // A session publishes its statistics when it ends.
    private async Task<long> CountAsync(string sql)
    {
        await EndSessionsAsync(_connection);
        await using var other = new NpgsqlConnection($"{_connection};Pooling=false");
        await Wait.UntilAsync(() => other.ExecuteScalarAsync<bool>("""
            SELECT count(*) = 0 FROM pg_stat_activity
            WHERE datname = current_database() AND application_name = 'pinyon-counters'
            """));
        return await other.ExecuteScalarAsync<long>(sql);
    }

    private async Task<Shop> StartAsync(string setup)
    {
        _connection = await postgres.NewDatabaseAsync();
        Shop shop = await Shop.StartAsync(
            _connection, configure: pinyon => pinyon.Services.AddSingleton<TimeProvider>(new FakeTimeProvider()));
        await ExecuteAsync(_connection, $"""ALTER TABLE "Offers" ALTER "Id" RESTART 20; {setup}""");
        await EndSessionsAsync(_connection);
        DatabaseMonitor monitor = shop.GetMonitor();
        await Wait.UntilAsync(() => monitor.SharedAt > 0);
        return shop;
    }
}
