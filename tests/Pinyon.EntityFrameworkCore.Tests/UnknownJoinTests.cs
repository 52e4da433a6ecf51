namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests a kind of join for which Pinyon has no precise rule.</summary>
public sealed class UnknownJoinTests
{
    [Fact]
    public async Task A_query_with_a_full_join_depends_on_its_tables_and_on_no_others()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        await db.Offers.Where(offer => offer.Id == 2).ExecuteUpdateAsync(set => set.SetProperty(o => o.Shelf, 2));
        int count = await CountAsync();
        await db.Stocks.ExecuteDeleteAsync();
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("rows")).Found.ShouldBeTrue();

        db.Add(Offer.Create(9));
        await db.SaveChangesAsync();

        (await CountAsync()).ShouldBe(count + 1);

        // An inner join would return only the offers of shelf 2, where every brand has one. Offer 9 is on shelf 1.
        Task<int> CountAsync() => shop.ReadAsync("rows", _ => db.Brands
            .FullJoin(
                db.Offers, b => new { b.Id, Shelf = 2 }, o => new { Id = o.BrandId, o.Shelf }, (b, o) => (int?)o!.Id)
            .ToList().Count);
    }
}
