using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Uses server processes with StackExchange.Redis. Each test has connections to two nodes.</summary>
[Collection(nameof(SharedClusters))]
[Trait("Program", "native")]
public sealed class StackExchangeRedisTests(SharedClusters clusters) : IAsyncDisposable
{
    private readonly List<ConnectionMultiplexer> _connections = [];

    /// <summary>The deployment, the protocol version, and whether the client uses the cluster-mode port.</summary>
    public static TheoryData<Deployment, RedisProtocol, bool> Setups => new()
    {
        { Deployment.ThreeNodes, RedisProtocol.Resp2, false },
        { Deployment.ThreeNodes, RedisProtocol.Resp3, false },
        { Deployment.ThreeNodes, RedisProtocol.Resp3, true },
        { Deployment.SecureNode, RedisProtocol.Resp3, false },
    };

    [Theory]
    [MemberData(nameof(Setups))]
    public async Task Concurrently_written_keys_can_be_read_and_listed_through_another_node(
        Deployment deployment, RedisProtocol protocol, bool clusterMode)
    {
        (IDatabase first, IDatabase other) = await ConnectAsync(deployment, protocol, clusterMode);
        string prefix = $"{Guid.NewGuid()}:";
        string[] keys = [.. Enumerable.Range(0, 500).Select(i => $"{prefix}{i}")];

        await Task.WhenAll(keys.Select(key => first.StringSetAsync(key, key)));

        RedisValue[] values = await Task.WhenAll(keys.Select(key => other.StringGetAsync(key)));
        values.Select(value => value.ToString()).ShouldBe(keys);
        IServer[] servers = other.Multiplexer.GetServers();
        servers.Length.ShouldBe(clusterMode ? 3 : 1);
        servers.ShouldAllBe(server => server.ServerType == (clusterMode ? ServerType.Cluster : ServerType.Standalone));
        servers.SelectMany(server => server.Keys(pattern: $"{prefix}*")).Select(key => key.ToString())
            .ShouldBe(keys, ignoreOrder: true);
    }

    // The library implements these methods with WATCH and MULTI.
    [Theory]
    [MemberData(nameof(Setups))]
    public async Task Only_the_holder_of_a_lock_can_extend_or_release_it(
        Deployment deployment, RedisProtocol protocol, bool clusterMode)
    {
        (IDatabase first, IDatabase other) = await ConnectAsync(deployment, protocol, clusterMode);
        string key = $"{Guid.NewGuid()}";

        (await first.LockTakeAsync(key, "me", TimeSpan.FromMinutes(1))).ShouldBeTrue();

        (await other.LockTakeAsync(key, "you", TimeSpan.FromMinutes(1))).ShouldBeFalse();
        (await other.LockReleaseAsync(key, "you")).ShouldBeFalse();
        (await first.LockExtendAsync(key, "me", TimeSpan.FromHours(1))).ShouldBeTrue();
        (await other.KeyTimeToLiveAsync(key)).ShouldNotBeNull().TotalMinutes.ShouldBeInRange(58, 60);
        (await first.LockReleaseAsync(key, "me")).ShouldBeTrue();
        (await other.KeyExistsAsync(key)).ShouldBeFalse();
    }

    [Theory(Timeout = SharedClusters.TestTimeout)]
    [MemberData(nameof(Setups))]
    public async Task Fire_and_forget_messages_arrive_in_order_at_another_node(
        Deployment deployment, RedisProtocol protocol, bool clusterMode)
    {
        (IDatabase first, IDatabase other) = await ConnectAsync(deployment, protocol, clusterMode);
        var channel = RedisChannel.Literal($"{Guid.NewGuid()}");
        ChannelMessageQueue queue = await other.Multiplexer.GetSubscriber().SubscribeAsync(channel);

        // In cluster mode, the library would otherwise send each message to a different node.
        RedisChannel routed = channel.WithKeyRouting();
        long[] receivers = await Task.WhenAll(Enumerable.Range(0, 100).Select(i => first.PublishAsync(routed, i)));

        receivers.ShouldAllBe(count => count == 1);
        for (int i = 0; i < receivers.Length; i++)
        {
            ChannelMessage received = await queue.ReadAsync(TestContext.Current.CancellationToken);
            ((int)received.Message).ShouldBe(i);
        }
    }

    // Microsoft's implementation of IDistributedCache stores each entry as a hash.
    [Theory]
    [MemberData(nameof(Setups))]
    public async Task RedisCache_reads_and_refreshes_and_removes_an_entry_through_another_node(
        Deployment deployment, RedisProtocol protocol, bool clusterMode)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        (IDatabase first, IDatabase other) = await ConnectAsync(deployment, protocol, clusterMode);
        using RedisCache writer = CreateCache(first);
        using RedisCache reader = CreateCache(other);
        string key = $"{Guid.NewGuid()}";
        byte[] value = new byte[100_000];
        new Random(1).NextBytes(value);

        var sliding = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(1) };
        await writer.SetAsync(key, value, sliding, token);
        (await first.KeyExpireAsync(key, TimeSpan.FromMinutes(1))).ShouldBeTrue();

        (await reader.GetAsync(key, token)).AsSpan().SequenceEqual(value).ShouldBeTrue();
        (await other.KeyTimeToLiveAsync(key)).ShouldNotBeNull().TotalMinutes.ShouldBeInRange(58, 60);
        await reader.RemoveAsync(key, token);
        (await writer.GetAsync(key, token)).ShouldBeNull();

        static RedisCache CreateCache(IDatabase database) =>
            new(new RedisCacheOptions { ConnectionMultiplexerFactory = () => Task.FromResult(database.Multiplexer) });
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ConnectionMultiplexer connection in _connections)
        {
            await connection.DisposeAsync();
        }
    }

    private async Task<(IDatabase First, IDatabase Other)> ConnectAsync(
        Deployment deployment, RedisProtocol protocol, bool clusterMode)
    {
        RedisCluster cluster = clusters[deployment];
        foreach (int node in (int[])[0, cluster.LastNode])
        {
            ConfigurationOptions options = cluster.GetOptions(node, clusterMode);
            options.Protocol = protocol;
            _connections.Add(await ConnectionMultiplexer.ConnectAsync(options));
        }

        return (_connections[0].GetDatabase(), _connections[1].GetDatabase());
    }
}
