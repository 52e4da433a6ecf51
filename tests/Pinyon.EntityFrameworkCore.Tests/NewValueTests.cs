using System.Data.Common;
using System.Diagnostics;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the read that follows a commit.</summary>
public sealed class NewValueTests(Databases databases) : IClassFixture<Databases>
{
    [Fact]
    public async Task The_read_has_the_same_text_for_every_row_and_fetches_only_columns_that_can_be_tags()
    {
        await FailToCompareKeyAsync();
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.PostgreSql));
        await using ShopContext db = shop.Open();
        List<string> reads = [];
        using var trace = new Activity("test");
        trace.Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "Npgsql",
            Sample = (ref options) => options.Parent.TraceId == trace.TraceId
                ? ActivitySamplingResult.AllData
                : ActivitySamplingResult.None,
            ActivityStopped = activity =>
            {
                string sql = $"{activity.GetTagItem("db.query.text")}";
                if (activity.TraceId == trace.TraceId && sql.Contains("Offers") && !sql.Contains("UPDATE"))
                {
                    reads.Add(sql);
                }
            },
        };
        ActivitySource.AddActivityListener(listener);

        foreach (int id in new[] { 1, 2 })
        {
            db.Attach(new Offer { Id = id }).Entity.Cents = 7;
            await db.SaveChangesAsync();
        }

        reads.ShouldBe([reads[0], reads[0]]);
        reads[0].ShouldContain("Shelf");
        reads[0].ShouldNotContain("SaleEnds");
        reads[0].Split(';').Count(statement => statement.Contains("Offers")).ShouldBe(1);
        shop.GetNotices().ShouldBeEmpty();
    }

    [Theory]
    [InlineData("t text")]
    [InlineData("acl aclitem")]
    public async Task A_column_named_like_the_alias_or_without_a_binary_format_keeps_saves_precise(string column)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.PostgreSql));
        await using ShopContext admin = shop.OpenUnobserved();
        await admin.Database.GetDbConnection().ExecuteAsync($"""ALTER TABLE "Offers" ADD {column}""");

        // The first saves learn the table's columns. A model remembers them, so leave the main one to the other tests.
        foreach (int id in new[] { 1, 2 }) await SetPriceAsync(shop, id, usesOtherModel: true);
        await CountExpensiveAsync(shop, shelf: 1);
        int count = await CountExpensiveAsync(shop, shelf: 2);

        await SetPriceAsync(shop, id: 4, usesOtherModel: true);

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(count + 1);
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("shelf:1")).Found.ShouldBeTrue();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_row_enters_a_list_by_an_invisible_column(bool isWrittenByOtherModel)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.MySql));
        await using ShopContext admin = shop.OpenUnobserved();
        await admin.Database.ExecuteSqlAsync($"ALTER TABLE Offers MODIFY Shelf int NOT NULL DEFAULT 0 INVISIBLE");

        foreach (int id in new[] { 1, 4 })
        {
            int count = await CountExpensiveAsync(shop, shelf: 2);
            await SetPriceAsync(shop, id, isWrittenByOtherModel);
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(count + 1);
        }
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_writer_follows_the_columns_that_its_model_lacks_while_they_come_and_go(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await using ShopContext admin = shop.OpenUnobserved();
        foreach (string change in new[] { "ADD extra integer", "DROP COLUMN extra" })
        {
            await admin.Database.GetDbConnection().ExecuteAsync($"""
                ALTER TABLE "Offers" {change}; UPDATE "Offers" SET "Cents" = 1
                """);
            await shop.Get<PinyonHybridCache>().RemoveAsync("shelf:2");
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);
            await SetPriceAsync(shop, id: 1, usesOtherModel: true);
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(1);
            await SetPriceAsync(shop, id: 2, usesOtherModel: true);
            await CountExpensiveAsync(shop, shelf: 1);

            await SetPriceAsync(shop, id: 4, usesOtherModel: true);

            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(2);
            (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("shelf:1")).Found.ShouldBeTrue();
        }
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_commit_returns_while_another_writer_locks_its_table(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await using ShopContext blocker = shop.OpenUnobserved();
        await blocker.Database.OpenConnectionAsync();
        DbConnection locking = blocker.Database.GetDbConnection();
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);
        if (kind is DatabaseKind.Sqlite)
        {
            // Readers wait only without a write-ahead log, and leaving that mode needs the only connection.
            await blocker.Database.CloseConnectionAsync();
            Microsoft.Data.Sqlite.SqliteConnection.ClearPool((Microsoft.Data.Sqlite.SqliteConnection)locking);
            await blocker.Database.OpenConnectionAsync();
            await locking.ExecuteAsync("PRAGMA journal_mode = DELETE");
        }

        var locker = new CommitObserver(() => locking.Execute(kind switch
        {
            DatabaseKind.PostgreSql => """BEGIN; LOCK "Offers" """,
            DatabaseKind.MySql => "LOCK TABLES Offers WRITE",
            _ => "BEGIN EXCLUSIVE",
        }));
        var options = new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>());
        await using var db = new ShopContext(options.AddInterceptors(locker).Options);
        db.Database.SetCommandTimeout(0);
        db.Database.AutoTransactionBehavior = AutoTransactionBehavior.Always;
        db.Attach(new Offer { Id = 1 }).Entity.Cents = 999;

        Task save = Task.Run(() => db.SaveChangesAsync());

        try
        {
            await Wait.UntilAsync(() => save.IsCompleted);
        }
        finally
        {
            await locking.ExecuteAsync(kind is DatabaseKind.MySql ? "UNLOCK TABLES" : "COMMIT");
            await save;
        }

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(1);
        shop.GetNotices().ShouldBe(["unknown_values Offers"]);
    }

    [Fact]
    public async Task The_read_leaves_the_lock_timeout_of_a_PostgreSQL_session_unchanged()
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.PostgreSql));
        await using ShopContext db = shop.Open();
        await db.Database.OpenConnectionAsync();
        await using (IDbContextTransaction transaction = await db.Database.BeginTransactionAsync())
        {
            Workload.Changes["update by key"](db, 1, 7);
            await transaction.CommitAsync();
        }

        (await db.Database.GetDbConnection().ExecuteScalarAsync<string>("SHOW lock_timeout")).ShouldBe("0");
        shop.GetNotices().ShouldBeEmpty();
    }

    private static Task<int> CountExpensiveAsync(Shop shop, int shelf) => shop.ReadAsync(
        $"shelf:{shelf}", db => db.Offers.Where(offer => offer.Shelf == shelf && offer.Cents > 900).ToList().Count);

    // PostgreSQL has the same error code for this as for a type without a binary format, which a model remembers.
    private async Task FailToCompareKeyAsync()
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.PostgreSql));
        await using ShopContext admin = shop.OpenUnobserved();
        await admin.Database.GetDbConnection().ExecuteAsync("""
            ALTER TABLE "Offers" ALTER "Id" DROP IDENTITY; ALTER TABLE "Offers" ALTER "Id" TYPE text
            """);
        await using ShopContext db = shop.Open();
        Offer other = await admin.Offers.Select(each => new Offer { LabelId = each.LabelId }).FirstAsync();
        db.Add(new Offer { Id = 20, BrandId = 1, LabelId = other.LabelId });
        await db.SaveChangesAsync();
    }

    private static async Task SetPriceAsync(Shop shop, int id, bool usesOtherModel)
    {
        await using DbContext db =
            usesOtherModel ? shop.Get<IDbContextFactory<PricingContext>>().CreateDbContext() : shop.Open();
        if (usesOtherModel) db.Attach(new PriceRow { Id = id }).Entity.Cents = 999;
        else db.Attach(new Offer { Id = id }).Entity.Cents = 999;
        await db.SaveChangesAsync();
    }

    private sealed class CommitObserver(Action onCommitted) : DbTransactionInterceptor
    {
        public override Task TransactionCommittedAsync(
            DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default)
        {
            onCommitted();
            return Task.CompletedTask;
        }
    }
}
