using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests saves whose tags need several requests, while readers keep rebuilding a chain of entries.</summary>
public sealed class LargeSaveTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const int Rows = 80;
    private const int Saves = 15;

    /// <summary>The first and the last row of a save, whose tags are in different portions.</summary>
    private static readonly int[] ReadIds = [1, Rows];

    /// <param name="instances">The number of instances.</param>
    /// <param name="countsRows">
    /// Whether the outer entry also queries the whole table, whose tag then replaces the row tags that it inherits.
    /// </param>
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(2, true)]
    public async Task An_entry_that_is_built_through_several_groups_is_fresh_when_the_save_returns(
        int instances, bool countsRows)
    {
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), instances, pinyon =>
            pinyon.AddGroup<int, IServiceProvider, int?>("prices", ReadInnerAsync));
        await shop.WaitForSlotsAsync();
        await using ShopContext db = shop.Open();
        db.AddRange(Enumerable.Range(4, Rows - 3).Select(id => new Product { Id = id, CategoryId = 1 }));
        await db.SaveChangesAsync();
        Product[] products = await db.Products.OrderBy(each => each.Id).ToArrayAsync();
        using var stopping = new CancellationTokenSource();
        Task[] readers = [.. ReadIds.Select(id => Task.Run(() => KeepReadingAsync(id)))];
        List<string> stale = [];

        try
        {
            for (int cents = 1; cents <= Saves; cents++)
            {
                foreach (Product product in products) product.Cents = cents;
                await db.SaveChangesAsync();
                foreach (int id in ReadIds)
                {
                    if (await ReadAsync(id, cents % instances) != cents) stale.Add($"row {id} after save {cents}");
                }
            }
        }
        finally
        {
            await stopping.CancelAsync();
            await Task.WhenAll(readers);
        }

        stale.ShouldBeEmpty();

        async Task KeepReadingAsync(int id)
        {
            for (; !stopping.IsCancellationRequested; await Task.Yield())
            {
                // An entry inherits exact tags only from an object that is cached already.
                for (int i = 0; i < 3; i++) await GetPrices(instance: 0).GetAsync(id);
                await ReadAsync(id, instance: 0);
            }
        }

        ValueTask<int?> ReadAsync(int id, int instance) =>
            shop.Get<HybridCache>(instance).GetOrCreateAsync($"outer:{id}", async token =>
            {
                int? price = await GetPrices(instance).GetAsync(id, token);
                await using ShopContext counted = shop.Open(instance);
                if (countsRows) await counted.Products.CountAsync(token);
                return price;
            });

        ITypedGroup<int, int?> GetPrices(int instance) => shop.Get<ITypedGroup<int, int?>>(instance);
    }

    private static ValueTask<int?> ReadInnerAsync(int id, IServiceProvider services, CancellationToken token) =>
        services.GetRequiredService<HybridCache>().GetOrCreateAsync(
            $"inner:{id}", inner => QueryAsync(id, services, inner), cancellationToken: token);

    private static async ValueTask<int?> QueryAsync(int id, IServiceProvider services, CancellationToken token)
    {
        await using ShopContext db =
            await services.GetRequiredService<IDbContextFactory<ShopContext>>().CreateDbContextAsync(token);
        return (await db.Products.AsNoTracking().SingleAsync(each => each.Id == id, token)).Cents;
    }
}
