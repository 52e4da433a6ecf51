namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The clients of one cluster. They never retry, and all clusters receive the same keys.</summary>
/// <param name="balancer">The load balancer in front of the cluster.</param>
/// <param name="checker">Judges the responses.</param>
/// <param name="report">Counts the verdicts.</param>
/// <param name="log">Receives the first responses of each unexpected kind.</param>
/// <param name="seed">Determines the sequence of keys.</param>
internal sealed class SoakLoad(LoadBalancer balancer, SoakChecker checker, SoakReport report, SoakLog log, int seed)
{
    public const int HotKeyCount = 300;

    public const int MaxLoggedPerVerdict = 30;

    private const int ColdValueLength = 48 << 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Random _random = new(seed);
    private int _hotReads;
    private int _coldWrites;
    private volatile bool _measuresHotKeys;

    /// <summary>Sends the next request. Calls must not be concurrent, but the returned tasks may overlap.</summary>
    public Task SendAsync(int number) => (number % 20) switch
    {
        < 10 => ReadHotKeyAsync(),
        < 12 => WriteColdKeyAsync(),
        < 14 => UseAsync(new SoakKey(Release.DefaultGroup, "popular")),
        < 17 => UseAsync(new SoakKey(Release.DefaultGroup, $"user-{NextSkewed(600)}")),
        17 => UseAsync(new SoakKey(Release.SessionsGroup, $"session-{NextSkewed(200)}", PaddingLength: 500)),
        18 => ReadAsync(new SoakKey(Release.PagesGroup, $"page-{NextSkewed(500)}")),
        _ => _random.Next(2) == 0 ? UseAsync(NextLargeKey()) : Task.CompletedTask,
    };

    /// <summary>Writes cold keys that, with one replica, take twice the memory of a cluster.</summary>
    public async Task FillAsync(int nodeCount)
    {
        for (int i = 0; i < nodeCount * SoakReport.BudgetBytes / ColdValueLength; i++) await WriteColdKeyAsync();
    }

    /// <summary>Waits until the hot keys are established, and then starts to report their hits.</summary>
    public async Task WarmUpAsync()
    {
        await AwaitHotReadsAsync(passes: 3);
        _measuresHotKeys = true;
    }

    /// <summary>Waits until the load has read every hot key the given number of times.</summary>
    public async Task AwaitHotReadsAsync(int passes)
    {
        int target = Volatile.Read(ref _hotReads) + (passes * HotKeyCount);
        while (Volatile.Read(ref _hotReads) < target)
        {
            await Task.Delay(PollInterval, TimeProvider.System, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Returns mostly low numbers, so that some keys are busy and others keep a value for minutes.</summary>
    private int NextSkewed(int count) => (int)(Math.Pow(_random.NextDouble(), 2) * count);

    /// <summary>Returns a key whose values exceed 64 KB, so that members send them with flow control.</summary>
    private SoakKey NextLargeKey()
    {
        int number = _random.Next(8);
        return new SoakKey(Release.DefaultGroup, $"large-{number}", PaddingLength: (70 + (30 * number)) << 10);
    }

    private Task WriteColdKeyAsync() =>
        WriteAsync(new SoakKey(Release.DefaultGroup, $"cold-{++_coldWrites}", ColdValueLength));

    private async Task ReadHotKeyAsync()
    {
        int number = Interlocked.Increment(ref _hotReads) % HotKeyCount;
        var key = new SoakKey(Release.DefaultGroup, $"hot-{number}", PaddingLength: 8 << 10);
        bool isMeasured = _measuresHotKeys;
        bool isMiss = await ReadAsync(key) == Verdict.Miss;
        if (isMeasured) report.AddHotRead(key, isHit: !isMiss);
        if (isMeasured && isMiss) log.WriteDetail($"Lost {key}");
        if (isMiss) await WriteAsync(key);
    }

    /// <summary>Reads a key. Sometimes writes or deletes the key first, usually through another node.</summary>
    private async Task UseAsync(SoakKey key)
    {
        int percentile = _random.Next(100);
        if (percentile < 25) await WriteAsync(key, isDelete: percentile < 5);
        await ReadAsync(key);
    }

    private async Task WriteAsync(SoakKey key, bool isDelete = false)
    {
        if (!checker.TryBeginWrite(key, out string value)) return;

        Verdict? verdict = await RequestAsync(key, async node =>
        {
            await node.WriteAsync(key, isDelete ? null : value);
            return (Verdict.Correct, "");
        });
        checker.EndWrite(key, isAcknowledged: verdict == Verdict.Correct);
    }

    private Task<Verdict?> ReadAsync(SoakKey key) => RequestAsync(key, async node =>
    {
        PendingRead read = checker.BeginRead(key);
        string? value = await node.GetAsync(key);
        string start = value is null ? "nothing" : value[..Math.Min(value.Length, 50)];
        return (checker.EndRead(read, value), $"read {start} after write {read.AcknowledgedWrite}");
    });

    /// <summary>Sends a request and reports its verdict. Returns null while the key's group is not deployed.</summary>
    private async Task<Verdict?> RequestAsync(SoakKey key, Func<SoakNode, Task<(Verdict Verdict, string Detail)>> send)
    {
        (Verdict Verdict, string Detail) result = (Verdict.Failed, "No node is ready.");
        PlannedNode? target = null;
        try
        {
            bool isSent = await balancer.TrySendAsync(key.Group, async node =>
            {
                target = node.Plan;
                result = await send(node);
            });
            if (!isSent && key.Group != Release.DefaultGroup) return null;
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            result = (Verdict.Failed, exception.Message.Trim());
        }

        int count = report.AddVerdict(result.Verdict);
        bool isExpected = result.Verdict is Verdict.Correct or Verdict.Miss;
        if (!isExpected && count <= MaxLoggedPerVerdict)
        {
            log.Write($"{result.Verdict}: {key} through {target}: {result.Detail}");
        }

        return result.Verdict;
    }
}
