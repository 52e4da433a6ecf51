using System.Net;
using Pinyon.Cluster.Tests.Applications;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Soak;

/// <summary>
/// A cluster of JIT-compiled instances of Pinyon.SoakApp, with clients that use HybridCache through any instance and
/// never retry. No instance is killed, so no stale read is excused.
/// </summary>
internal sealed class EmbeddedCluster(SoakReport report, SoakLog log, int seed) : IAsyncDisposable
{
    private const int InstanceCount = 3;
    private const int KeyCount = 100;
    private const int TagCount = 50;
    private const int ReadsPerSecond = 100;

    private static readonly PlannedCluster Plan = new("embedded", "application");

    private static readonly string Program = Path.Combine(
        RunScript.Root, "tests", "Pinyon.SoakApp", "bin", SamplesTests.Configuration, "net11.0", "Pinyon.SoakApp.dll");

    private readonly DirectoryInfo _database = Directory.CreateTempSubdirectory("pinyon-soak-");
    private readonly LoadBalancer _balancer = new();
    private readonly SoakChecker _checker = new(Plan.Label);
    private readonly Queue<SoakNode> _nodes = [];
    private readonly Random _random = new(seed);
    private Task _sending = Task.CompletedTask;
    private int _startCount;
    private volatile bool _isDisposed;

    /// <summary>Starts the instances, and the clients, which run until the cluster is disposed.</summary>
    public async Task StartAsync()
    {
        for (int i = 0; i < InstanceCount; i++) await AddInstanceAsync();
        for (int i = 0; i < KeyCount; i++) await WriteAsync(i, turn: i);
        _sending = RequestPacer.RunAsync(ReadsPerSecond, _ => !_isDisposed, UseKeyAsync);
    }

    /// <summary>Starts a new instance, and stops the oldest instance as soon as the new one is ready.</summary>
    public async Task ReplaceInstanceAsync()
    {
        await AddInstanceAsync();
        SoakNode oldest = _nodes.Peek();
        log.WriteDetail($"Stop {oldest.Plan}");
        await _balancer.DrainAsync(oldest);
        Signals.SendTerminate(oldest.Process.Id);
        (await oldest.Process.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, oldest.Output);
        await RemoveOldestAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _isDisposed = true;
        try
        {
            await _sending;
        }
        finally
        {
            while (_nodes.Count > 0) await RemoveOldestAsync();
            _database.Delete(recursive: true);
        }
    }

    private static SoakKey KeyOf(int item) => new("hybrid", $"item-{item}");

    private static string TagOf(int item) => $"tag-{item % TagCount}";

    private async Task AddInstanceAsync()
    {
        int number = ++_startCount;
        var plan = new PlannedNode(Plan, $"app{number}", number, Zone: "", new Release());
        var node = new SoakNode(plan, Ports.Next(), Ports.Next());
        log.WriteDetail($"Start {plan}");
        _nodes.Enqueue(node);
        node.StartApplication(Program, string.Join(',', _nodes.Select(each => each.Peer)), _database.FullName);
        await node.Process.LineAsync("Application started", TestContext.Current.CancellationToken);
        await Wait.UntilAsync(node.IsReadyAsync, $"{plan} to be ready");
        _balancer.Add(node);
        await _balancer.ProbeAsync();
    }

    private ValueTask RemoveOldestAsync()
    {
        SoakNode node = _nodes.Dequeue();
        log.SaveNodeLog(node.Plan, node.Output);
        return node.DisposeAsync();
    }

    /// <summary>Reads a random key. Every tenth call writes the key first, usually through another instance.</summary>
    private async Task UseKeyAsync(int number)
    {
        int item = _random.Next(KeyCount);
        if (number % 10 == 0) await WriteAsync(item, turn: number / 10);

        PendingRead read = _checker.BeginRead(KeyOf(item));
        await SendAsync(HttpMethod.Get, $"/keys/{read.Key.Name}?tag={TagOf(item)}", read);
    }

    /// <summary>Updates the database, and then either sets the key, removes the key or removes its tag.</summary>
    private async Task WriteAsync(int item, int turn)
    {
        SoakKey key = KeyOf(item);
        if (!_checker.TryBeginWrite(key, out string value)) return;

        // Replace the file atomically, because a factory may be reading it.
        string file = Path.Combine(_database.FullName, key.Name);
        await File.WriteAllTextAsync($"{file}.new", value);
        File.Move($"{file}.new", file, overwrite: true);
        Verdict verdict = await ((turn % 4) switch
        {
            0 => SendAsync(HttpMethod.Put, $"/keys/{key.Name}?tag={TagOf(item)}&value={value}"),
            1 => SendAsync(HttpMethod.Delete, $"/keys/{key.Name}"),
            _ => SendAsync(HttpMethod.Delete, $"/tags/{TagOf(item)}"),
        });
        _checker.EndWrite(key, isAcknowledged: verdict == Verdict.Correct);
    }

    private async Task<Verdict> SendAsync(HttpMethod method, string path, PendingRead? read = null)
    {
        (HttpStatusCode Status, string Body) response = (HttpStatusCode.BadGateway, "No instance is ready.");
        PlannedNode? target = null;
        try
        {
            await _balancer.TrySendAsync(Release.DefaultGroup, async node =>
            {
                target = node.Plan;
                response = await node.SendAsync(method, path);
            });
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            response.Body = exception.Message;
        }

        Verdict verdict = response.Status < HttpStatusCode.MultipleChoices ? Verdict.Correct : Verdict.Failed;
        string detail = response.Body.Split('\n')[0];
        if (read is not null && verdict == Verdict.Correct)
        {
            verdict = _checker.EndRead(read, response.Body);
            detail += $" after write {read.AcknowledgedWrite}";
            report.AddScore(SoakAim.HybridHits, response.Status == HttpStatusCode.OK ? 1 : 0);
        }

        int count = report.AddVerdict(verdict);
        if (verdict != Verdict.Correct && count <= SoakLoad.MaxLoggedPerVerdict)
        {
            log.Write($"{verdict}: {method} {path} through {target}: {detail}");
        }

        return verdict;
    }
}
