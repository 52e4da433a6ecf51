namespace Pinyon.Demo;

/// <summary>Simulates the clients of a shop. The clients verify every response and never retry.</summary>
/// <remarks>
/// Products are loaded from the origin, and the first request for a product goes to all nodes at once. Orders are
/// counters with a single writer: a read is stale if it returns less than the last value that was acknowledged before
/// the read began.
/// </remarks>
/// <param name="nodes">The nodes that receive the requests.</param>
internal sealed class DemoLoad(params Uri[] nodes) : IDisposable
{
    public const int Products = 1000;

    private const int Shoppers = 8;
    private const int FirstReaders = 8;
    private const int Samples = 24;

    private static readonly string[] Trees = ["pinyon", "juniper", "cedar", "aspen", "spruce", "larch", "fir", "oak"];

    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly long[] _acknowledged = new long[40];
    private long _requests;
    private long _failed;
    private long _stale;
    private int _productsRead;

    public long Requests => Volatile.Read(ref _requests);

    public long Failed => Volatile.Read(ref _failed);

    public long Stale => Volatile.Read(ref _stale);

    /// <summary>Loads a few keys sequentially, so that the nodes JIT-compile their request path.</summary>
    /// <remarks>
    /// On a busy machine, compilation can stall an owner for a second. Under load, the fallback node would then load
    /// the key a second time.
    /// </remarks>
    public async Task WarmUpAsync(CancellationToken stop)
    {
        for (int i = 0; i < Samples; i++)
        {
            Uri sample = UrlOf(nodes[i % nodes.Length], "products", $"{DemoOrigin.Sample}{i}");
            await CountAsync(_client.GetAsync(sample, stop), stop);
        }
    }

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
    [
        OrderAsync(stop),
        .. Enumerable.Range(0, FirstReaders).Select(_ => ReadNewProductsAsync(stop)),
        .. Enumerable.Range(0, Shoppers).Select(seed => ShopAsync(new Random(seed), stop)),
    ]);

    public void Dispose() => _client.Dispose();

    private async Task ReadNewProductsAsync(CancellationToken stop)
    {
        while (Interlocked.Increment(ref _productsRead) is var count and <= Products)
        {
            await Task.WhenAll(nodes.Select(node => ReadProductAsync(node, count - 1, stop)));
        }
    }

    private async Task ShopAsync(Random random, CancellationToken stop)
    {
        while (true)
        {
            int popular = (int)Math.Pow(Products, random.NextDouble()) - 1;   // close to Zipf's law
            Uri node = nodes[random.Next(nodes.Length)];
            if (random.Next(4) > 0) await ReadProductAsync(node, popular, stop);
            else await ReadOrdersAsync(node, random.Next(_acknowledged.Length), stop);
            await PauseAsync(stop);
        }
    }

    private async Task OrderAsync(CancellationToken stop)
    {
        var random = new Random(Shoppers);
        for (long count = 1; ; count++)
        {
            int shop = random.Next(_acknowledged.Length);
            using var body = new StringContent($"{count}");
            Uri url = UrlOf(nodes[count % nodes.Length], "default", $"orders-{shop}");
            if (await CountAsync(_client.PutAsync(url, body, stop), stop) is not null)
            {
                Volatile.Write(ref _acknowledged[shop], count);
            }

            await PauseAsync(stop);
        }
    }

    private async Task ReadProductAsync(Uri node, int number, CancellationToken stop)
    {
        string product = $"{Trees[number % Trees.Length]}-{(number / Trees.Length) + 1}";
        string? page = await CountAsync(_client.GetAsync(UrlOf(node, "products", product), stop), stop);
        if (page is not null && page != DemoOrigin.PageOf(product)) Interlocked.Increment(ref _failed);
    }

    private async Task ReadOrdersAsync(Uri node, int shop, CancellationToken stop)
    {
        long acknowledged = Volatile.Read(ref _acknowledged[shop]);
        if (acknowledged == 0) return;
        string? text = await CountAsync(_client.GetAsync(UrlOf(node, "default", $"orders-{shop}"), stop), stop);
        if (text is not null && !(long.TryParse(text, out long count) && count >= acknowledged))
        {
            Interlocked.Increment(ref _stale);
        }
    }

    /// <summary>
    /// Counts a request, and returns its response body, or null if the request failed. A missing key counts as a
    /// failure.
    /// </summary>
    private async Task<string?> CountAsync(Task<HttpResponseMessage> request, CancellationToken stop)
    {
        Interlocked.Increment(ref _requests);
        try
        {
            using HttpResponseMessage response = await request;
            return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(stop);
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            Interlocked.Increment(ref _failed);
            return null;
        }
    }

    private static Uri UrlOf(Uri node, string group, string key) => new(node, $"v1/groups/{group}/keys/{key}");

    private static Task PauseAsync(CancellationToken stop) =>
        Task.Delay(TimeSpan.FromMilliseconds(4), TimeProvider.System, stop);
}
