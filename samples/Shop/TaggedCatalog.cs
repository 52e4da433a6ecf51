using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;

namespace Shop;

/// <summary>Adds the hand-written tags and removals that a cache without automatic tags needs.</summary>
internal sealed class TaggedCatalog(HybridCache cache, IDbContextFactory<ShopDatabase> databases)
    : Catalog(cache, databases)
{
    public override ValueTask<string> GetProductPageAsync(int id, CancellationToken token) => Cache.GetOrCreateAsync(
        $"product-page:{id}", id, RenderProductAsync, tags: [$"product:{id}"], cancellationToken: token);

    public override ValueTask<string> GetCategoryPageAsync(int id, CancellationToken token) => Cache.GetOrCreateAsync(
        $"category-page:{id}", id, RenderCategoryAsync, tags: [$"category:{id}"], cancellationToken: token);

    public override ValueTask<Product?> GetProductAsync(int id, CancellationToken token) => Cache.GetOrCreateAsync(
        $"product:{id}", id, LoadProductAsync, tags: [$"product:{id}"], cancellationToken: token);

    public override ValueTask<List<Offer>> GetOffersAsync(int category, CancellationToken token) =>
        Cache.GetOrCreateAsync(
            $"offers:{category}", category, LoadOffersAsync, tags: [$"category:{category}"], cancellationToken: token);

    public override async Task<Product?> SetPriceAsync(int id, int cents)
    {
        if (await base.SetPriceAsync(id, cents) is not { } product) return null;

        await Cache.RemoveByTagAsync([$"product:{id}", $"category:{product.Category}"]);
        return product;
    }
}
