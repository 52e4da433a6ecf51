using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;

namespace Shop;

/// <summary>Serves the shop's pages from the cache, and invalidates them when a price changes.</summary>
/// <remarks>A page that does not exist is cached as an empty string.</remarks>
internal sealed class Catalog(HybridCache cache, IDbContextFactory<ShopDatabase> databases)
{
    public ValueTask<string> GetProductPageAsync(int id, CancellationToken token) => cache.GetOrCreateAsync(
        $"product-page:{id}", id, RenderProductAsync, tags: [$"product:{id}"], cancellationToken: token);

    public ValueTask<string> GetCategoryPageAsync(int id, CancellationToken token) => cache.GetOrCreateAsync(
        $"category-page:{id}", id, RenderCategoryAsync, tags: [$"category:{id}"], cancellationToken: token);

    /// <summary>Changes a product's price, and returns whether the product exists.</summary>
    /// <remarks>Cannot be cancelled, so that a client that disconnects does not prevent the invalidation.</remarks>
    public async Task<bool> SetPriceAsync(int id, int cents)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync();
        if (await database.Products.FindAsync(id) is not { } product) return false;

        product.Cents = cents;
        await database.SaveChangesAsync();
        await cache.RemoveByTagAsync([$"product:{id}", $"category:{product.Category}"]);
        return true;
    }

    // Several requests can wait for one factory, so a factory does not use the database context of a request.
    private async ValueTask<string> RenderProductAsync(int id, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        Product? product = await database.Products.AsNoTracking().SingleOrDefaultAsync(row => row.Id == id, token);
        return product is null ? "" : Html.Product(product);
    }

    private async ValueTask<string> RenderCategoryAsync(int id, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        List<Offer> offers = await database.Products.Where(row => row.Category == id).OrderBy(row => row.Id)
            .Select(row => new Offer(row.Id, row.Name, row.Cents)).ToListAsync(token);
        return offers.Count == 0 ? "" : Html.Category(id, offers);
    }
}
