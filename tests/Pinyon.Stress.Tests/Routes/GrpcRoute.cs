using Google.Protobuf;
using Grpc.Core;
using Pinyon.V1;

namespace Pinyon.Stress.Tests.Routes;

/// <summary>Calls the gRPC API for one key, or for a batch. The callers of one channel share a connection.</summary>
internal sealed class GrpcRoute(string name, Cache.CacheClient[] clients, TrackedKey[] keys) : Route(name, keys)
{
    private const string Group = StressCluster.PlainGroup;

    public override int NodeCount => clients.Length;

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        Cache.CacheClient client = clients[call.Node];
        if (MaxKeys == 1)
        {
            var request = new GetRequest { Group = Group, Key = ToKey(call.Key) };
            GetResponse found = await WaitAsync(call, client.GetAsync(request, cancellationToken: call.Token));
            return [found.Entry?.Value.Memory];
        }

        var batch = new BatchGetRequest { Group = Group, Keys = { call.Keys.Select(ToKey) } };
        BatchGetResponse response = await WaitAsync(call, client.BatchGetAsync(batch, cancellationToken: call.Token));
        foreach (BatchGetResponse.Types.Result result in response.Results) ThrowIfFailed(result.Error);
        return [.. response.Results.Select(static result => result.Entry?.Value.Memory)];
    }

    public override async ValueTask SetAsync(Call call)
    {
        Cache.CacheClient client = clients[call.Node];
        if (MaxKeys == 1)
        {
            var request = new SetRequest { Group = Group, Key = ToKey(call.Key), Value = CreateValue(call.Key) };
            await WaitAsync(call, client.SetAsync(request, cancellationToken: call.Token));
            return;
        }

        var batch = new BatchSetRequest { Group = Group };
        foreach (TrackedKey key in call.Keys)
        {
            batch.Items.Add(new BatchSetRequest.Types.Item { Key = ToKey(key), Value = CreateValue(key) });
        }

        BatchSetResponse response = await WaitAsync(call, client.BatchSetAsync(batch, cancellationToken: call.Token));
        foreach (BatchSetResponse.Types.Result result in response.Results) ThrowIfFailed(result.Error);
    }

    private static ByteString ToKey(TrackedKey key) => ByteString.CopyFromUtf8(key.Name);

    private static ByteString CreateValue(TrackedKey key) => UnsafeByteOperations.UnsafeWrap(key.CreateValue());

    private static ValueTask<T> WaitAsync<T>(Call call, AsyncUnaryCall<T> started) =>
        call.WaitAsync(new ValueTask<T>(started.ResponseAsync));

    private static void ThrowIfFailed(KeyError? error)
    {
        if (error is not null) throw new ErrorReplyException(error.Code, error.Message);
    }
}
