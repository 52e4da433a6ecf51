using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Starts clusters for the tests of forwarded commands, and measures their round trips.</summary>
internal static class ExecutionCluster
{
    private static readonly Action<GroupOptions> WithoutReplica = group => group.ReplicaCount = 0;

    /// <summary>Runs a test against three nodes whose database 0 has the given options.</summary>
    /// <remarks>It has no replica unless the options set one, so that a forwarded write takes one round trip.</remarks>
    public static void Run(Action<GroupOptions> configure, Func<RespCluster, Task> test, int nodes = 3) =>
        RespCluster.Run(nodes, test, node => node.AddGroup("default", WithoutReplica + configure));

    public static string[] CreateKeys(int count) => [.. Enumerable.Range(0, count).Select(i => $"key{i}")];

    /// <summary>Returns a value in which neighboring bytes differ, so that a wrong offset is noticed.</summary>
    public static byte[] CreateBytes(int length, int seed = 0) =>
        [.. Enumerable.Range(seed, length).Select(i => (byte)(i % 251))];

    /// <summary>Returns the virtual time that <paramref name="work"/> takes.</summary>
    public static async Task<TimeSpan> MeasureAsync(this RespCluster cluster, Func<Task> work)
    {
        long start = cluster.Virtual.Time.GetTimestamp();
        await work();
        return cluster.Virtual.Time.GetElapsedTime(start);
    }

    /// <summary>
    /// Sends a pipeline to node 0 over a slow network. Returns its replies, and its duration as a multiple of the
    /// duration of one SET that node 1 executes.
    /// </summary>
    public static async Task<(string[] Replies, int RoundTrips)> CountRoundTripsAsync(
        this RespCluster cluster, params string[] commands)
    {
        TestClient client = cluster.Connect();
        foreach (VirtualNode node in cluster.Virtual.Nodes) cluster.Virtual.Delay(node, TimeSpan.FromMilliseconds(10));
        TimeSpan one = await cluster.MeasureAsync(() => client.CallAsync("SET", cluster.KeyOwnedBy(1, "probe"), 1));
        string[] replies = [];
        TimeSpan all = await cluster.MeasureAsync(async () => replies = await client.PipelineAsync(commands));
        return (replies, (int)Math.Round(all / one));
    }
}
