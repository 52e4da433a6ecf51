using Google.Protobuf;
using Grpc.Net.Client;
using Pinyon.V1;

namespace Pinyon.Benchmarks;

/// <summary>The workload of a gRPC client, which gets batches of random keys that the driver has stored.</summary>
internal static class GrpcWorkloads
{
    /// <summary>Serves the driver's requests, and sends each batch to a random node.</summary>
    /// <param name="keyCount">The number of stored keys.</param>
    /// <param name="batchKeys">The number of keys in a batch.</param>
    /// <param name="ports">The gRPC ports of the nodes.</param>
    public static Task ServeAsync(int keyCount, int batchKeys, string[] ports)
    {
        ByteString[] keys = [.. Keys.All.Take(keyCount).Select(ByteString.CopyFromUtf8)];
        Cache.CacheClient[] nodes =
            [.. ports.Select(port => new Cache.CacheClient(GrpcChannel.ForAddress($"http://127.0.0.1:{port}")))];
        var random = new ThreadLocal<Random>(() => new Random(Environment.CurrentManagedThreadId));
        var workload = Workload.Create(nodes, node => GetBatchAsync(node, random.Value!.GetItems(keys, batchKeys)));
        return Worker.ServeAsync(_ => Task.FromResult(workload));
    }

    /// <summary>Returns the response, or null unless it has a value for every key.</summary>
    private static async ValueTask<BatchGetResponse?> GetBatchAsync(Cache.CacheClient node, ByteString[] keys)
    {
        BatchGetResponse response = await node.BatchGetAsync(new BatchGetRequest { Keys = { keys } });
        int hits = response.Results.Count(result => result.Entry?.Value.Length == Keys.ValueBytes);
        return hits == keys.Length ? response : null;
    }
}
