using Dapper;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the bound of 15 seconds on the system's clock, with the default options and all databases.</summary>
public sealed class RealTimeFreshnessTests(Databases databases) : IClassFixture<Databases>
{
    private static readonly TimeSpan Bound = TimeSpan.FromSeconds(15);

    [Fact]
    public Task One_row_of_Dapper_is_visible_within_the_bound_among_many_saves() =>
        Task.WhenAll(Enum.GetValues<DatabaseKind>().Select(kind => Task.Run(() => RunAsync(kind))));

    private async Task RunAsync(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind), instances: 2);
        if (kind is DatabaseKind.PostgreSql) await shop.ReadCountersAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();

        await db.Database.GetDbConnection().ExecuteAsync("""UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""");
        long committedAt = TimeProvider.System.GetTimestamp();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(kind is DatabaseKind.PostgreSql ? 5 : 500));
        for (int cents = 0; TimeProvider.System.GetElapsedTime(committedAt) < Bound; cents++)
        {
            await timer.WaitForNextTickAsync();
            await db.Products.Where(p => p.Id == 2).ExecuteUpdateAsync(set => set.SetProperty(p => p.Cents, cents));
        }

        (await shop.ReadPriceAsync(1), await shop.ReadPriceAsync(1, instance: 1)).ShouldBe((7, 7), $"{kind}");
    }
}
