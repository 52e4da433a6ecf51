using System.Net;

namespace Pinyon.Demo;

/// <summary>Simulates the clients of a shop. The clients verify every response and never retry.</summary>
/// <remarks>
/// Products are loaded from the origin, and the first request for a product goes to all nodes at once. Carts are
/// counters with a single writer: a read is stale if it returns less than the last value that was acknowledged before
/// the read began. Prices, stock and the banner have the mistakes that <see cref="DemoOrigin"/> describes.
/// </remarks>
/// <param name="nodes">The nodes that receive the requests.</param>
internal sealed class DemoLoad(params Uri[] nodes) : IDisposable
{
    public const int Products = 1000;

    private const int Reviews = 3000;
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

    /// <summary>Whether the shoppers read reviews instead of the keys that have caching mistakes.</summary>
    public bool AvoidsMistakes { get; init; }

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
            await ReadShopAsync(nodes[i % nodes.Length], $"stock:{i}", stop);
        }
    }

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
    [
        FillCartsAsync(stop),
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
            Uri node = nodes[random.Next(nodes.Length)];
            await (random.Next(100) switch
            {
                < 45 => ReadProductAsync(node, PickPopular(Products), stop),
                < 53 => ReadShopAsync(node, $"search:{Trees[PickPopular(Trees.Length)]}", stop),
                < 88 when AvoidsMistakes => ReadShopAsync(node, $"review:{PickPopular(Reviews)}", stop),
                < 71 => ReadShopAsync(node, $"price:{PickPopular(100)}", stop),
                < 84 => ReadShopAsync(node, $"stock:{PickPopular(100)}", stop),
                < 88 => ReadShopAsync(node, DemoOrigin.AbsentKey, stop),
                _ => ReadCartAsync(node, random.Next(_acknowledged.Length), stop),
            });
            await PauseAsync(stop);
        }

        // Returns a number below the count, distributed roughly by Zipf's law.
        int PickPopular(int count) => (int)Math.Pow(count + 1, random.NextDouble()) - 1;
    }

    private async Task FillCartsAsync(CancellationToken stop)
    {
        var random = new Random(Shoppers);
        for (long count = 1; ; count++)
        {
            int cart = random.Next(_acknowledged.Length);
            using var body = new StringContent($"{count}");
            Uri url = UrlOf(nodes[count % nodes.Length], "default", $"cart:{cart}");
            if (await CountAsync(_client.PutAsync(url, body, stop), stop) is not null)
            {
                Volatile.Write(ref _acknowledged[cart], count);
            }

            await PauseAsync(stop);
        }
    }

    private async Task ReadProductAsync(Uri node, int number, CancellationToken stop)
    {
        string product = $"product:{number}";
        string? page = await CountAsync(_client.GetAsync(UrlOf(node, "products", product), stop), stop);
        if (page is not null && page != DemoOrigin.PageOf(product)) Interlocked.Increment(ref _failed);
    }

    private async Task ReadShopAsync(Uri node, string key, CancellationToken stop)
    {
        Task<HttpResponseMessage> request = _client.GetAsync(UrlOf(node, "shop", key), stop);
        string? value = await CountAsync(request, key is DemoOrigin.AbsentKey, stop);
        if (value is not null && !value.StartsWith(key, StringComparison.Ordinal)) Interlocked.Increment(ref _failed);
    }

    private async Task ReadCartAsync(Uri node, int cart, CancellationToken stop)
    {
        long acknowledged = Volatile.Read(ref _acknowledged[cart]);
        if (acknowledged == 0) return;
        string? text = await CountAsync(_client.GetAsync(UrlOf(node, "default", $"cart:{cart}"), stop), stop);
        if (text is not null && !(long.TryParse(text, out long count) && count >= acknowledged))
        {
            Interlocked.Increment(ref _stale);
        }
    }

    private Task<string?> CountAsync(Task<HttpResponseMessage> request, CancellationToken stop) =>
        CountAsync(request, isAbsent: false, stop);

    /// <summary>
    /// Counts a request, and returns its response body, or null if the request failed. A missing key counts as a
    /// failure unless it <paramref name="isAbsent"/> at the origin.
    /// </summary>
    private async Task<string?> CountAsync(Task<HttpResponseMessage> request, bool isAbsent, CancellationToken stop)
    {
        Interlocked.Increment(ref _requests);
        try
        {
            using HttpResponseMessage response = await request;
            if (isAbsent && response.StatusCode is HttpStatusCode.NotFound) return null;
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
        Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, stop);
}
