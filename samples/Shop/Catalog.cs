using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;

namespace Shop;

/// <summary>Serves the shop's pages, or the objects behind them, from the cache, and changes prices.</summary>
/// <remarks>
/// This class sets no tag and removes nothing: with <c>AddEntityFrameworkCore</c>, a commit invalidates the pages that
/// read the changed data. Other caches use <see cref="TaggedCatalog"/>. A missing page is cached as an empty string.
/// </remarks>
internal class Catalog(HybridCache cache, IDbContextFactory<ShopDatabase> databases)
{
    protected HybridCache Cache => cache;

    public virtual ValueTask<string> GetProductPageAsync(int id, CancellationToken token) =>
        Cache.GetOrCreateAsync($"product-page:{id}", id, RenderProductAsync, cancellationToken: token);

    public virtual ValueTask<string> GetCategoryPageAsync(int id, CancellationToken token) =>
        Cache.GetOrCreateAsync($"category-page:{id}", id, RenderCategoryAsync, cancellationToken: token);

    public virtual ValueTask<Product?> GetProductAsync(int id, CancellationToken token) =>
        Cache.GetOrCreateAsync($"product:{id}", id, LoadProductAsync, cancellationToken: token);

    public virtual ValueTask<List<Offer>> GetOffersAsync(int category, CancellationToken token) =>
        Cache.GetOrCreateAsync($"offers:{category}", category, LoadOffersAsync, cancellationToken: token);

    /// <summary>Changes a product's price. Returns the product, or null if it does not exist.</summary>
    /// <remarks>Cannot be cancelled, so that a client that disconnects does not prevent the invalidation.</remarks>
    public virtual async Task<Product?> SetPriceAsync(int id, int cents)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync();
        if (await database.Products.FindAsync(id) is not { } product) return null;

        product.Cents = cents;
        await database.SaveChangesAsync();
        return product;
    }

    protected async ValueTask<string> RenderProductAsync(int id, CancellationToken token) =>
        Html.Product(await LoadProductAsync(id, token));

    protected async ValueTask<string> RenderCategoryAsync(int id, CancellationToken token) =>
        Html.Category(id, await LoadOffersAsync(id, token));

    // Several requests can wait for one factory, so a factory does not use the database context of a request.
    protected async ValueTask<Product?> LoadProductAsync(int id, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        return await database.Products.AsNoTracking().SingleOrDefaultAsync(row => row.Id == id, token);
    }

    protected async ValueTask<List<Offer>> LoadOffersAsync(int category, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        return await database.Products.Where(row => row.Category == category).OrderBy(row => row.Id)
            .Select(row => new Offer(row.Id, row.Name, row.Cents)).ToListAsync(token);
    }
}
