using Grpc.Net.Client;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Stress.Tests.Routes;
using Pinyon.V1;
using StackExchange.Redis;

namespace Pinyon.Stress.Tests;

/// <summary>Creates the routes of each phase, and owns their clients.</summary>
internal sealed class Workloads(StressCluster cluster) : IDisposable
{
    private const int BatchSize = 12;
    private const int LargeBatchSize = 100;

    private readonly List<IDisposable> _clients = [];

    public async Task<Route[][]> CreateAsync()
    {
        // Values above 64 KB are streamed. The clients of the servers use the keys of the applications.
        Database database = cluster.Database;
        TrackedKey[] small = database.AddKeys("small", 400, 0, 300);
        TrackedKey[] large = database.AddKeys("large", 24, 20_000, 400_000);
        TrackedKey[] medium = database.AddKeys("medium", 800, 3_500, 4_000);
        TrackedKey[] copied = [.. database.AddKeys("copied", 60, 0, 300), .. database.AddKeys("page", 2, 0, 100_000)];
        TrackedKey[] loaded = [.. database.AddKeys("row", 60, 0, 300), .. database.AddKeys("blob", 2, 0, 100_000)];
        TrackedKey[] evicted = database.AddKeys("evicted", 40_000, 0, 30_000);
        TrackedKey[] objects = [.. database.AddKeys("object", 60, 0, 300), .. database.AddKeys("list", 2, 0, 100_000)];
        TrackedKey[] typed = [.. database.AddKeys("typed", 60, 0, 300), .. database.AddKeys("photo", 2, 0, 100_000)];
        TrackedKey[] sessions =
            [.. database.AddKeys("session", 200, 0, 300), .. database.AddKeys("cart", 8, 0, 100_000)];
        TrackedKey[] mixed = [.. small, .. large[..8]];

        await FillAsync();
        CacheGroup[] plain = GetGroups(StressCluster.PlainGroup);
        CacheGroup[] members = plain[..^1];
        TrackedKey[][] own = [.. members.Select((group, node) => small
            .Where(key => group.GetOwner(key.Key) == cluster.Applications[node].Node.Self).ToArray())];
        ITypedGroup<string, byte[]>[] typedGroups = GetServices<ITypedGroup<string, byte[]>>();
        IDatabase[] redis = await ConnectRedisAsync();
        HttpClient[] http = [.. cluster.ServerPorts.Select(ports => ConnectHttp(ports.Http))];
        Cache.CacheClient[] grpc = [.. cluster.ServerPorts.Select(ports => ConnectGrpc(ports.Grpc))];
        return
        [
            [
                new GroupRoute("framed", members, small) { SetsTwice = true },
                new GroupRoute("local batch", members, small) { KeysByNode = own, MaxKeys = BatchSize },
            ],
            [
                new GroupRoute("local", members, small) { KeysByNode = own },
                new GroupRoute("lone", plain, small) { IsAlone = true },
                new GroupRoute("batch", plain, mixed) { MaxKeys = BatchSize },
            ],
            [new GroupRoute("large", plain, large)],
            CreateGroupRoutes("near cache", StressCluster.NearCacheGroup, copied),
            CreateGroupRoutes("load", StressCluster.LoadedGroup, loaded),
            CreateGroupRoutes("full cache", StressCluster.FullGroup, evicted),
            [new HybridCacheRoute(GetServices<HybridCache>(), database, objects)],
            [
                new TypedGroupRoute("typed", typedGroups, typed),
                new TypedGroupRoute("typed batch", typedGroups, typed) { MaxKeys = BatchSize },
            ],
            [new DistributedCacheRoute(GetServices<IBufferDistributedCache>(), sessions)],
            [
                new RedisRoute("Redis", redis, mixed),
                new RedisRoute("Redis batch", redis, mixed) { MaxKeys = BatchSize },
            ],
            [new RestRoute("REST", http, mixed), new RestRoute("REST batch", http, small) { MaxKeys = BatchSize }],
            [new GrpcRoute("gRPC", grpc, mixed), new GrpcRoute("gRPC batch", grpc, small) { MaxKeys = BatchSize }],

            // These requests and responses share pooled buffers, also while a failed write may still read one.
            [
                new RestRoute("REST large", http, large),
                new RestRoute("REST large batch", http, medium) { MaxKeys = LargeBatchSize },
                new GrpcRoute("gRPC large", grpc, large),
            ],
        ];
    }

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    // In a full cluster, shards evict, compact their pages, and take pages from each other during all phases.
    private async Task FillAsync()
    {
        CacheGroup group = GetGroups(StressCluster.FullGroup)[0];
        byte[] bytes = new byte[30_000];
        var random = new Random(0);
        var deadline = Deadline.After(TimeSpan.FromMinutes(1), TimeProvider.System);
        while (!cluster.IsFull)
        {
            deadline.Remaining.ShouldNotBe(TimeSpan.Zero, "the cluster does not fill up");
            BatchWrite[] writes = [.. Enumerable.Range(0, 32).Select(_ => CreateWrite())];
            await group.SetManyAsync(writes).AsTask().WaitAsync(deadline.Remaining, TimeProvider.System);
        }

        BatchWrite CreateWrite() => new($"filler-{random.Next()}", new(bytes.AsMemory(random.Next(bytes.Length))));
    }

    private Route[] CreateGroupRoutes(string name, string group, TrackedKey[] keys)
    {
        bool evicts = group is StressCluster.FullGroup;
        bool isCopied = group is StressCluster.NearCacheGroup;
        bool loads = group is StressCluster.LoadedGroup;
        return
        [
            new GroupRoute(name, GetGroups(group), keys) { Evicts = evicts, Loads = loads, MarksHot = isCopied },
            new GroupRoute($"{name} batch", GetGroups(group), keys) { Evicts = evicts, MaxKeys = BatchSize },
        ];
    }

    private CacheGroup[] GetGroups(string name) => [.. cluster.Applications.Select(each => each.Node.GetGroup(name))];

    private T[] GetServices<T>()
        where T : notnull => [.. cluster.Applications.Select(each => each.Services.GetRequiredService<T>())];

    private async Task<IDatabase[]> ConnectRedisAsync()
    {
        const int ConnectionsPerServer = 2;
        ConnectionMultiplexer[] connections = await Task.WhenAll(cluster.ServerPorts
            .SelectMany(ports => Enumerable.Repeat(ports.Resp, ConnectionsPerServer))
            .Select(RedisRoute.ConnectAsync));
        _clients.AddRange(connections);
        return [.. connections.Select(connection => connection.GetDatabase())];
    }

    private HttpClient ConnectHttp(int port)
    {
        var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri($"http://127.0.0.1:{port}"),
        };
        _clients.Add(client);
        return client;
    }

    private Cache.CacheClient ConnectGrpc(int port)
    {
        var options = new GrpcChannelOptions { HttpClient = ConnectHttp(port) };
        var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{port}", options);
        _clients.Add(channel);
        return new Cache.CacheClient(channel);
    }
}
