using System.Transactions;
using Microsoft.EntityFrameworkCore.Storage;
using IsolationLevel = System.Data.IsolationLevel;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests factories that read in a transaction, or in the snapshot of another query.</summary>
public sealed class TransactionReadTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Theory]
    [InlineData(IsolationLevel.ReadCommitted, false, 1)]
    [InlineData(IsolationLevel.ReadCommitted, true, 1)]
    [InlineData(IsolationLevel.RepeatableRead, true, 1)]
    [InlineData(IsolationLevel.RepeatableRead, false, 20)]
    [InlineData(IsolationLevel.Serializable, false, 20)]
    public async Task A_read_is_cached_unless_its_snapshot_can_be_older_than_the_factory(
        IsolationLevel level, bool isBegunByFactory, int loads)
    {
        await using Shop shop = await StartAccountingAsync();
        for (int request = 0; request < 20; request++)
        {
            await using ShopContext db = shop.Open();
            await using IDbContextTransaction? outer = isBegunByFactory ? null : db.Database.BeginTransaction(level);
            await shop.Get<PinyonHybridCache>().GetOrCreateAsync("sum", async token =>
            {
                await using IDbContextTransaction? own = isBegunByFactory ? db.Database.BeginTransaction(level) : null;
                return await db.Products.SumAsync(product => product.Cents, token) + db.Labels.Count();
            });
        }

        shop.Loads.ShouldBe(loads);
    }

    [Theory]
    [InlineData(System.Transactions.IsolationLevel.ReadCommitted, true)]
    [InlineData(System.Transactions.IsolationLevel.Serializable, false)]
    public async Task A_read_in_an_ambient_transaction_is_cached_only_at_READ_COMMITTED(
        System.Transactions.IsolationLevel level, bool isCached)
    {
        await using Shop shop = await StartAccountingAsync();
        var options = new TransactionOptions { IsolationLevel = level };
        using (new TransactionScope(TransactionScopeOption.Required, options, TransactionScopeAsyncFlowOption.Enabled))
        {
            await shop.ReadPriceAsync(1);
        }

        (await shop.HasPriceAsync(1)).ShouldBe(isCached);
    }

    [Theory]
    [InlineData("before, unobserved")]
    [InlineData("in the query")]
    [InlineData("after")]
    public async Task A_read_in_a_transaction_that_writes_is_not_cached(string when)
    {
        const string write = """UPDATE "Products" SET "Cents" = 7""";
        await using Shop shop = await StartAccountingAsync();
        await using ShopContext db = shop.Open();
        await using (await db.Database.BeginTransactionAsync())
        {
            if (when is "before, unobserved") await Dapper.SqlMapper.ExecuteAsync(db.Database.GetDbConnection(), write);
            (await shop.ReadAsync("price:1", _ =>
            {
                if (when is "in the query")
                {
                    const string hidden = $"""WITH w AS ({write} RETURNING "Cents") SELECT "Cents" FROM w""";
                    return db.Database.SqlQueryRaw<int>(hidden).AsEnumerable().Max();
                }

                Product product = db.Products.Find(1)!;
                product.Cents = 7;
                db.SaveChanges();
                return product.Cents;
            })).ShouldBe(7);
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
        shop.GetNotices().ShouldBe(["transaction"]);
    }

    [Fact]
    public async Task A_buffered_result_that_outlives_its_rolled_back_transaction_is_not_cached()
    {
        await using Shop shop = await StartAccountingAsync();
        await using ShopContext db = shop.Open();
        await db.Database.BeginTransactionAsync();
        await db.Brands.ExecuteUpdateAsync(set => set.SetProperty(brand => brand.Rank, 7));

        await shop.ReadAsync("price:1", _ => db.Brands.AsSplitQuery().AsEnumerable().Sum(brand =>
        {
            db.Database.CurrentTransaction?.Rollback();
            return brand.Rank;
        }));

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Fact]
    public async Task A_factory_inside_a_loop_over_a_SQLite_query_is_not_cached()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        await using ShopContext writer = shop.Open();
        foreach (int id in db.Labels.Select(label => label.Color))
        {
            await writer.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
            (await shop.ReadAsync("price:1", _ => db.Products.Max(product => product.Cents))).ShouldBe(0);
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        shop.GetNotices().ShouldContain("open_reader");
    }

    [Fact]
    public async Task A_factory_with_its_own_loop_over_a_SQLite_query_is_cached()
    {
        await using Shop shop = await Shop.StartAsync();

        await shop.ReadAsync("price:1", db => db.Labels.AsEnumerable().Sum(_ => db.Products.Max(p => p.Cents)));

        (await shop.HasPriceAsync(1)).ShouldBeTrue();
    }

    private async Task<Shop> StartAccountingAsync()
    {
        Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync());
        await shop.ReadCountersAsync();
        return shop;
    }
}
