using Pinyon;

namespace BatchWorker;

/// <summary>Stands for a remote service at which each call is slow, however many prices it asks for.</summary>
internal static class Supplier
{
    /// <summary>Returns one result for each key, in their order.</summary>
    public static async ValueTask<IReadOnlyList<LoadResult>> QuoteAsync(
        IReadOnlyList<CacheKey> articles, LoadContext context, CancellationToken cancellationToken)
    {
        Console.WriteLine($"Asking the supplier for {articles.Count} prices");
        await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, cancellationToken);
        return [.. articles.Select(article => LoadResult.Found(BitConverter.GetBytes(10 * int.Parse($"{article}"))))];
    }
}
