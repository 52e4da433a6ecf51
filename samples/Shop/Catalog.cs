using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;

namespace Shop;

/// <summary>Serves the shop's pages from the cache, and changes prices.</summary>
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

    // Several requests can wait for one factory, so a factory does not use the database context of a request.
    protected async ValueTask<string> RenderProductAsync(int id, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        Product? product = await database.Products.AsNoTracking().SingleOrDefaultAsync(row => row.Id == id, token);
        return product is null ? "" : Html.Product(product);
    }

    protected async ValueTask<string> RenderCategoryAsync(int id, CancellationToken token)
    {
        await using ShopDatabase database = await databases.CreateDbContextAsync(token);
        List<Offer> offers = await database.Products.Where(row => row.Category == id).OrderBy(row => row.Id)
            .Select(row => new Offer(row.Id, row.Name, row.Cents)).ToListAsync(token);
        return offers.Count == 0 ? "" : Html.Category(id, offers);
    }
}
