using System.Data.Common;
using System.Transactions;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a PostgreSQL transaction in which a factory has failed is never lost in silence.</summary>
public sealed class FailSafeTransactionTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const string Write = """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""";
    private const string Failure = "SELECT 1 / (3 - n) FROM generate_series(1, 3) n";
    private const int Stale = -1;

    private static readonly PinyonEntryOptions FailSafe = new() { IsFailSafeEnabled = true };

    public static MatrixTheoryData<string, string> Failures =>
        new(["EF Core", "ambient", "ADO.NET"], ["query", "Dapper", "nested", "batch"]);

    [Theory]
    [MemberData(nameof(Failures))]
    [InlineData("ambient", "own context")]
    public async Task Fail_safe_does_not_hide_a_failed_command_in_the_transaction_of_its_caller(string kind, string how)
    {
        await using Shop shop = await StartAsync();
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();

        await Should.ThrowAsync<DbException>(() => CommitAsync(shop, kind, async db =>
        {
            PinyonBatchFactory<int> batch = async (_, _, _) =>
                new Dictionary<string, int> { ["value"] = await FailAsync(db) };
            if (how is "batch") await cache.GetOrCreateAsync(["value"], batch, FailSafe);
            else await cache.GetOrCreateAsync("value", _ => LoadAsync(db), FailSafe);
        }));

        async ValueTask<int> LoadAsync(ShopContext db)
        {
            if (how is "Dapper") return (await db.Database.GetDbConnection().QueryAsync<int>(Failure)).Sum();
            if (how is "nested") return await cache.GetOrCreateAsync("inner", _ => FailAsync(db));

            await using ShopContext? own = how is "own context" ? shop.Open() : null;
            return await FailAsync(own ?? db);
        }
    }

    [Fact]
    public async Task A_commit_throws_if_the_factory_has_hidden_its_failed_command()
    {
        await using Shop shop = await StartAsync();

        await Should.ThrowAsync<InvalidOperationException>(() => CommitAsync(shop, "EF Core", db =>
            shop.ReadAsync("value", _ => Record.Exception(() => db.Database.ExecuteSqlRaw(Failure)) is null)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_commit_succeeds_after_a_rollback_to_a_savepoint(bool failsProof)
    {
        await using Shop shop = await StartAsync(failsProof);

        await CommitAsync(shop, "EF Core", async db =>
        {
            await db.Database.CurrentTransaction!.CreateSavepointAsync("before");
            await Should.ThrowAsync<DbException>(async () => await shop.Get<PinyonHybridCache>().GetOrCreateAsync(
                "other", _ => failsProof ? new(db.Labels.CountAsync(CancellationToken.None)) : FailAsync(db)));
            await db.Database.CurrentTransaction.RollbackToSavepointAsync("before");
        });

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task A_commit_through_ADO_NET_throws_after_a_failed_proof()
    {
        await using Shop shop = await StartAsync(failsProof: true);
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await db.Database.GetDbConnection().ExecuteAsync(Write);
        await shop.Get<PinyonHybridCache>()
            .GetOrCreateAsync("value", async token => await db.Labels.CountAsync(token), FailSafe);

        await Should.ThrowAsync<DbException>(() => transaction.GetDbTransaction().CommitAsync());

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
    }

    [Fact]
    public async Task Fail_safe_hides_a_failure_that_leaves_the_transaction_intact()
    {
        await using Shop shop = await StartAsync();

        await CommitAsync(shop, "EF Core", async db =>
            (await shop.Get<PinyonHybridCache>().GetOrCreateAsync<int>(
                "value",
                async token => throw new IOException($"{await db.Labels.CountAsync(token)} labels"),
                FailSafe)).ShouldBe(Stale));

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task A_soft_timeout_does_not_abort_the_transaction_of_its_caller()
    {
        await using Shop shop = await StartAsync();
        var soft = new PinyonEntryOptions { IsFailSafeEnabled = true, FactorySoftTimeout = TimeSpan.FromSeconds(1) };

        await CommitAsync(shop, "EF Core", async db => await shop.Get<PinyonHybridCache>().GetOrCreateAsync(
            "value", async token => await db.Database.ExecuteSqlRawAsync("SELECT pg_sleep(2)", token), soft));

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    private static async ValueTask<int> FailAsync(ShopContext db) =>
        (await db.Database.SqlQueryRaw<int>(Failure).ToListAsync()).Sum();

    // Writes a price, does the work, and commits.
    private static async Task CommitAsync(Shop shop, string kind, Func<ShopContext, Task> work)
    {
        using TransactionScope? ambient = kind is "ambient" ? new(TransactionScopeAsyncFlowOption.Enabled) : null;
        await using ShopContext db = shop.Open();
        DbConnection connection = db.Database.GetDbConnection();
        if (kind is "ADO.NET") await db.Database.OpenConnectionAsync();
        await using DbTransaction? raw = kind is "ADO.NET" ? await connection.BeginTransactionAsync() : null;
        await using IDbContextTransaction? own = kind is "EF Core" ? await db.Database.BeginTransactionAsync() : null;
        await connection.ExecuteAsync(Write);
        await work(db);
        ambient?.Complete();
        await (raw?.CommitAsync() ?? own?.CommitAsync() ?? Task.CompletedTask);
    }

    // Stores an expired value. The proof is made to fail by shadowing one of its functions.
    private async Task<Shop> StartAsync(bool failsProof = false)
    {
        Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync("Search Path=public,pg_catalog"));
        await shop.Get<PinyonHybridCache>().SetAsync("value", Stale, FailSafe);
        await shop.Get<PinyonHybridCache>().ExpireAsync("value");
        if (!failsProof) return shop;

        await using ShopContext db = shop.OpenUnobserved();
        await db.Database.GetDbConnection().ExecuteAsync("""
            CREATE FUNCTION pg_current_xact_id_if_assigned() RETURNS xid8 LANGUAGE plpgsql AS 'BEGIN RAISE SQLSTATE
            ''57014''; END'
            """);
        await shop.ReadCountersAsync();
        return shop;
    }
}
