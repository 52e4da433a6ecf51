using Pinyon;
using Pinyon.Batching;

namespace BatchWorker;

/// <summary>Prints the total prices of three overlapping orders, and then stops the application.</summary>
internal sealed class Invoices([FromKeyedServices("prices")] ICacheGroup prices, IHostApplicationLifetime application)
    : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        foreach (int first in (int[])[1, 11, 6])
        {
            CacheKey[] articles = [.. Enumerable.Range(first, 20).Select(number => new CacheKey($"{number}"))];
            IReadOnlyList<BatchGetResult> results = await prices.GetManyAsync(articles, stoppingToken);
            Console.WriteLine($"Articles {articles[0]} to {articles[^1]} cost {results.Sum(PriceOf)}");
        }

        application.StopApplication();
    }

    // GetManyAsync does not throw when a single key fails, but reading that key's entry does.
    private static int PriceOf(BatchGetResult result) => result.Entry is { } entry
        ? BitConverter.ToInt32(entry.Bytes.Span)
        : throw new KeyNotFoundException($"The supplier has no article {result.Key}.");
}
