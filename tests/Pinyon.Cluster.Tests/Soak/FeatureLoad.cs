using System.Net;
using System.Text.Json.Nodes;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Soak;

/// <summary>
/// The clients that saturate an origin, remove tags, create sessions, count and scan, through any node and without
/// retries. Their results count whenever no killed node is in the member list.
/// </summary>
internal sealed class FeatureLoad(LoadBalancer balancer, SoakChecker checker, SoakReport report, SoakLog log)
{
    public static readonly TimeSpan OriginResponseTime = TimeSpan.FromMilliseconds(500);

    private const string Catalog = Release.CatalogGroup;
    private const int ProductCount = 500;
    private const int LoadsPerSecond = 20;

    private static readonly TimeSpan SessionPause = TimeSpan.FromSeconds(3);

    private int _completedLoads;

    /// <summary>Stores the tagged entries that must outlast all removals, and appear in every scan.</summary>
    public async Task FillAsync()
    {
        for (int i = 0; i < ProductCount; i++)
        {
            await SendAsync(HttpMethod.Put, $"{Catalog}/keys/product-{i}?tag=products&ttl=24h");
        }
    }

    public Task RunAsync(Func<TimeSpan, bool> goesOn) => Task.WhenAll(
        RequestPacer.RunAsync(LoadsPerSecond, goesOn, LoadAsync),
        RequestPacer.RunAsync(10, goesOn, number => JudgeAsync(SoakAim.Removals, RemoveTagAsync(number))),
        RequestPacer.RunAsync(5, goesOn, number => JudgeAsync(SoakAim.Sessions, UseSessionAsync(number))),
        RequestPacer.RunAsync(20, goesOn, number => JudgeAsync(SoakAim.Updates, CountAsync(number))),
        RequestPacer.RunAsync(1, goesOn, _ => JudgeAsync(SoakAim.Scans, ScanAsync())));

    /// <summary>Waits until the given number of further loads from the saturated origin have succeeded.</summary>
    public Task AwaitLoadsAsync(int count)
    {
        int target = Volatile.Read(ref _completedLoads) + count;
        return Wait.UntilAsync(() => Volatile.Read(ref _completedLoads) >= target, "loads from the saturated origin");
    }

    // There are more loads than the origin can serve, so some must fail. OverloadTests checks how many.
    private async Task LoadAsync(int number)
    {
        string? error = await CatchAsync(ExpectAsync($"{Catalog}/keys/slow-{number}", isPresent: true));
        if (error is null) Interlocked.Increment(ref _completedLoads);
    }

    private async Task RemoveTagAsync(int number)
    {
        await SendAsync(HttpMethod.Put, $"{Catalog}/keys/offer-{number}?tag=offer-{number}&ttl=24h");
        await SendAsync(HttpMethod.Post, $"{Catalog}/invalidate?tag=offer-{number}");
        await ExpectAsync($"{Catalog}/keys/offer-{number}?load=false", isPresent: false);
        await ExpectAsync($"{Catalog}/keys/product-{number % ProductCount}?load=false", isPresent: true);
    }

    private async Task UseSessionAsync(int number)
    {
        string path = $"{Release.DefaultGroup}/keys/visitor-{number}";
        await ExpectAsync(path, isPresent: false);
        await SendAsync(HttpMethod.Put, $"{path}?idle=30s");
        await Task.Delay(SessionPause, TimeProvider.System);
        await ExpectAsync(path, isPresent: true);
    }

    private Task<string?> CountAsync(int number) =>
        SendAsync(HttpMethod.Post, $"{Release.DefaultGroup}/increment/visits-{number % 100}");

    private async Task ScanAsync()
    {
        HashSet<string?> keys = [];
        for (string? cursor = "0"; cursor is not null;)
        {
            string query = $"prefix=product-&count=100&cursor={Uri.EscapeDataString(cursor)}";
            JsonNode page = JsonNode.Parse((await SendAsync(HttpMethod.Get, $"{Catalog}/keys?{query}"))!)!;
            keys.UnionWith(page["keys"]!.AsArray().Select(key => (string?)key!["key"]));
            cursor = (string?)page["cursor"];
            await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        }

        if (keys.Count != ProductCount) throw new HttpRequestException($"The scan returned {keys.Count} keys.");
    }

    private async Task JudgeAsync(SoakAim aim, Task client)
    {
        bool wasFailing = checker.Condition == ClusterCondition.Failing;
        string? error = await CatchAsync(client);
        if (wasFailing || checker.Condition == ClusterCondition.Failing) return;

        report.AddScore(aim, error is null ? 1 : 0);
        if (error is not null) log.WriteDetail($"Missed one of the {aim.Name}: {error}");
    }

    private static async Task<string?> CatchAsync(Task client)
    {
        try
        {
            await client;
            return null;
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            return exception.Message;
        }
    }

    private async Task ExpectAsync(string path, bool isPresent)
    {
        bool isFound = await SendAsync(HttpMethod.Get, path) is not null;
        if (isFound != isPresent) throw new HttpRequestException($"{path} was {(isFound ? "found" : "missing")}.");
    }

    /// <summary>Returns the body of the response, or null for status 404.</summary>
    private async Task<string?> SendAsync(HttpMethod method, string path)
    {
        (HttpStatusCode Status, string Body) response = (HttpStatusCode.BadGateway, "No node is ready.");
        await balancer.TrySendAsync(Catalog, async node => response = await node.SendAsync(method, path));
        if (response.Status == HttpStatusCode.NotFound) return null;
        if (response.Status < HttpStatusCode.MultipleChoices) return response.Body;
        throw new HttpRequestException($"{method} {path}: {(int)response.Status} {response.Body}");
    }
}
