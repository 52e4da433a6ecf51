using Pinyon;

namespace BatchWorker;

/// <summary>Simulates a remote price service whose calls are slow regardless of the number of articles.</summary>
internal static class Supplier
{
    /// <summary>Returns the price of each article, in the same order as <paramref name="articles"/>.</summary>
    public static async ValueTask<IReadOnlyList<LoadResult>> QuoteAsync(
        IReadOnlyList<CacheKey> articles, LoadContext context, CancellationToken cancellationToken)
    {
        Console.WriteLine($"Asking the supplier for {articles.Count} prices");
        await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, cancellationToken);
        return [.. articles.Select(article => LoadResult.Found(BitConverter.GetBytes(10 * int.Parse($"{article}"))))];
    }
}
