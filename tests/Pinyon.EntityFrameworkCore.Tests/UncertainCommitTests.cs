using System.Transactions;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests changes that seem to have failed or to be rolled back, but that readers can see.</summary>
public sealed class UncertainCommitTests(Databases databases) : IClassFixture<Databases>
{
    public static TheoryData<string> Endings =>
        ["Rollback", "RollbackAsync", "Dispose", "DisposeAsync", "ambient", "savepoint", "ADO.NET"];

    [Fact]
    public async Task A_save_whose_reply_is_lost_behind_PgBouncer_invalidates()
    {
        var settings = new NpgsqlConnectionStringBuilder(await databases.Postgres.NewDatabaseAsync());
        await using Shop shop = await Shop.StartAsync(settings.ConnectionString);
        await using ShopContext admin = shop.OpenUnobserved();
        (await shop.ReadAsync("rank", db => db.Brands.Find(1)!.Rank)).ShouldBe(0);
        (await CountShelfAsync(shop, 7)).ShouldBe(0);
        await using var pooler = new PgBouncer(settings);
        await using var db = new ShopContext(shop.Get<DbContextOptions<ShopContext>>());
        db.Database.SetConnectionString(await pooler.StartAsync());
        db.Attach(new Offer { Id = 1 }).Entity.Shelf = 7;

        // The commit is logged, and then waits for a standby that does not exist.
        Task<int> save = db.SaveChangesAsync();
        await Wait.UntilAsync(() => admin.Database.GetDbConnection().ExecuteScalarAsync<bool>(
            "SELECT count(pg_terminate_backend(pid)) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"));

        DbUpdateException error = await Should.ThrowAsync<DbUpdateException>(() => save);
        error.InnerException.ShouldBeOfType<PostgresException>().SqlState.ShouldBe("08P01");
        (await CountShelfAsync(shop, 7)).ShouldBe(1);
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("rank")).Found.ShouldBeTrue();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_update_that_TRUNCATE_has_committed_is_invalidated_by_the_rollback(bool isDisposed)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.MySql));
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();

        await using (IDbContextTransaction transaction = await db.Database.BeginTransactionAsync())
        {
            Workload.Changes["update by key"](db, 1, 7);
            await db.Database.ExecuteSqlAsync($"TRUNCATE Stocks");
            if (!isDisposed) await transaction.RollbackAsync();
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Theory]
    [MemberData(nameof(Endings))]
    public async Task What_a_session_at_READ_UNCOMMITTED_has_seen_is_invalidated_by_the_rollback(string ending)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.MySql));
        await using ShopContext dirty = shop.Open();
        await dirty.Database.OpenConnectionAsync();
        await dirty.Database.ExecuteSqlAsync($"SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
        await using ShopContext db = shop.Open();
        using var ambient = new CommittableTransaction();
        await db.Database.OpenConnectionAsync();
        if (ending is "ambient") db.Database.EnlistTransaction(ambient);
        await using IDbContextTransaction? transaction = ending switch
        {
            "ambient" => null,
            "ADO.NET" => db.Database.UseTransaction(await db.Database.GetDbConnection().BeginTransactionAsync()),
            _ => await db.Database.BeginTransactionAsync(),
        };
        if (ending is "savepoint") await transaction!.CreateSavepointAsync("start");
        db.Add(new Brand { Id = 9 });
        db.Remove(new Offer { Id = 1 });
        await db.SaveChangesAsync();
        (await ReadAsync()).ShouldBe((true, 1));

        await EndAsync();

        (await ReadAsync()).ShouldBe((false, 2));

        async Task<(bool, int)> ReadAsync() => (
            await shop.ReadAsync("brand", _ => dirty.Brands.Any(brand => brand.Id == 9)),
            await shop.ReadAsync("shelf", _ => dirty.Offers.AsNoTracking().Where(o => o.Shelf == 2).ToList().Count));

        async Task EndAsync()
        {
            switch (ending)
            {
                case "Rollback":
                    transaction!.Rollback();
                    break;
                case "RollbackAsync":
                    await transaction!.RollbackAsync();
                    break;
                case "Dispose":
                    transaction!.Dispose();
                    break;
                case "DisposeAsync":
                    await transaction!.DisposeAsync();
                    break;
                case "ambient":
                    ambient.Rollback();
                    break;
                case "savepoint":
                    await transaction!.RollbackToSavepointAsync("start");
                    await transaction.CommitAsync();
                    break;
                default:
                    await transaction!.GetDbTransaction().RollbackAsync();
                    await transaction!.DisposeAsync();
                    await db.Database.CloseConnectionAsync();
                    break;
            }
        }
    }

    private static Task<int> CountShelfAsync(Shop shop, int shelf) =>
        shop.ReadAsync($"shelf:{shelf}", db => db.Offers.Where(offer => offer.Shelf == shelf).ToList().Count);
}
