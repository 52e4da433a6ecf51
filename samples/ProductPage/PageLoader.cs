using System.Net;
using System.Text;
using Pinyon;

namespace ProductPage;

/// <summary>Renders a product's page from the database when the page is not cached.</summary>
/// <remarks>The synchronous database call is safe here, because loaders run on dedicated threads.</remarks>
internal sealed class PageLoader(Catalog shop) : IGroupLoader
{
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (shop.Find(int.Parse(key.Bytes.Span)) is not var (name, cents)) return new(LoadResult.NotFound);
        string page = $"<h1>{WebUtility.HtmlEncode(name)}</h1><p>{cents / 100m:0.00}</p>\n";
        return new(LoadResult.Found(Encoding.UTF8.GetBytes(page)));
    }
}
