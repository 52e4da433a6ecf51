using Pinyon.Testing;

namespace Pinyon.Tests.Loading;

/// <summary>A cluster in virtual time, and its origin, which completes a request even if it is cancelled.</summary>
internal sealed class VirtualOrigin
{
    private const string Group = "loaded";

    private int _running;

    public VirtualCluster Cluster { get; private set; } = null!;

    /// <summary>Returns how many milliseconds the origin takes for a key.</summary>
    public Func<CacheKey, double> Latency { get; set; } = _ => 200;

    /// <summary>Returns the result of a request when the request arrives.</summary>
    public Func<CacheKey, LoadContext, LoadResult> Respond { get; set; } = (_, _) => ScriptedLoader.Text("nut");

    public int Requests { get; set; }

    public int PeakConcurrency { get; private set; }

    public CacheGroup this[int node] => Cluster.Nodes[node % Cluster.Nodes.Count].GetGroup(Group);

    public static void Run(int nodes, Action<GroupOptions> configure, Func<VirtualOrigin, Task> test)
    {
        var origin = new VirtualOrigin();
        VirtualCluster.Run(nodes, node => node.Configure(options => options.AddGroup(Group, Configure)), cluster =>
        {
            origin.Cluster = cluster;
            return test(origin);
        });

        void Configure(GroupOptions group)
        {
            group.Loader = (key, context, _) => origin.LoadAsync(key, context);
            configure(group);
        }
    }

    public Task PassAsync(double milliseconds) => Cluster.AdvanceAsync(TimeSpan.FromMilliseconds(milliseconds));

    /// <summary>Reads a key through a node, and gives up after <paramref name="patience"/> milliseconds.</summary>
    public async Task<Reply> GetAsync(CacheKey key, int node = 0, int patience = Timeout.Infinite)
    {
        long start = Cluster.Time.GetTimestamp();
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(patience), Cluster.Time);
        string text;
        try
        {
            CacheEntry? entry = await this[node].GetAsync(key, cancellation.Token);
            text = entry is null ? "NotFound" : ScriptedLoader.TextOf(entry);
        }
        catch (CacheException exception)
        {
            text = exception.Failure.ToString();
        }
        catch (OperationCanceledException)
        {
            text = "Cancelled";
        }

        return new Reply(text, Cluster.Time.GetElapsedTime(start).TotalMilliseconds);
    }

    private async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context)
    {
        Requests++;
        PeakConcurrency = Math.Max(PeakConcurrency, ++_running);
        LoadResult result = Respond(key, context);
        await PassAsync(Latency(key));
        _running--;
        return result;
    }

    /// <summary>The value or the name of the failure, and the duration of the read.</summary>
    public sealed record Reply(string Text, double Milliseconds);
}
