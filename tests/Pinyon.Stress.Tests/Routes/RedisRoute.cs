using StackExchange.Redis;

namespace Pinyon.Stress.Tests.Routes;

/// <summary>Sends GET, MGET, SET and MSET. The callers of one connection form pipelines.</summary>
internal sealed class RedisRoute(string name, IDatabase[] connections, TrackedKey[] keys) : Route(name, keys)
{
    public override int NodeCount => connections.Length;

    public static async Task<ConnectionMultiplexer> ConnectAsync(int port) =>
        await ConnectionMultiplexer.ConnectAsync(new ConfigurationOptions
        {
            EndPoints = { $"127.0.0.1:{port}" },

            // The watchdog, not the client, must notice a missing reply.
            AsyncTimeout = int.MaxValue,
            ConnectTimeout = 30_000,
            BacklogPolicy = BacklogPolicy.FailFast,
            HeartbeatInterval = TimeSpan.FromMilliseconds(50),
            ReconnectRetryPolicy = new LinearRetry(50),
        });

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        IDatabase redis = connections[call.Node];
        RedisKey[] names = [.. call.Keys.Select(static key => (RedisKey)key.Name)];
        RedisValue[] values = names is [var only]
            ? [await WaitAsync(call, redis.StringGetAsync(only))]
            : await WaitAsync(call, redis.StringGetAsync(names));
        return [.. values.Select(static value => ToValue(value))];
    }

    public override async ValueTask SetAsync(Call call)
    {
        IDatabase redis = connections[call.Node];
        KeyValuePair<RedisKey, RedisValue>[] pairs =
            [.. call.Keys.Select(static key => new KeyValuePair<RedisKey, RedisValue>(key.Name, key.CreateValue()))];
        if (pairs is [var only]) await WaitAsync(call, redis.StringSetAsync(only.Key, only.Value));
        else await WaitAsync(call, redis.StringSetAsync(pairs));
    }

    // The protocol cannot cancel a command, so a cancelled caller only stops waiting.
    private static ValueTask<T> WaitAsync<T>(Call call, Task<T> reply) =>
        call.WaitAsync(new ValueTask<T>(reply.WaitAsync(call.Token)));
}
