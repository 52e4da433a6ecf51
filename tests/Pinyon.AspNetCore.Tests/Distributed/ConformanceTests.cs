using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.Options;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using StackExchange.Redis;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Runs the conformance tests against Pinyon's distributed cache and Microsoft's implementations.</summary>
public static class ConformanceTests
{
    public sealed class OneNode() : Nodes(1);

    public sealed class ThreeNodes() : Nodes(1, 1, 1);

    public abstract class Nodes(params int[] weights) : BufferCacheKit
    {
        private readonly Instances _instances = new(weights);

        protected override DateTimeOffset Now => _instances.Clock.UtcNow;

        public override ValueTask InitializeAsync() => new(_instances.StartAsync(node => node.AddDistributedCache()));

        public override ValueTask DisposeAsync()
        {
            GC.SuppressFinalize(this);
            return _instances.DisposeAsync();
        }

        protected override IDistributedCache CacheAt(int instance) => _instances.Service<IDistributedCache>(instance);

        protected override async Task PassAsync(TimeSpan time) => _instances.Clock.Advance(time);
    }

    public sealed class InMemory : DistributedCacheKit
    {
        private readonly StillClock _clock = new();
        private readonly MemoryDistributedCache _cache;

        public InMemory() => _cache = new(Options.Create(new MemoryDistributedCacheOptions { Clock = _clock }));

        protected override DateTimeOffset Now => _clock.UtcNow;

        public override ValueTask DisposeAsync() => default;

        protected override IDistributedCache CacheAt(int instance) => _cache;

        protected override async Task PassAsync(TimeSpan time) => _clock.Advance(time);
    }

    [Trait("Tier", "integration")]
    public sealed class Redis : BufferCacheKit
    {
        private const string Server = "/usr/bin/redis-server";

        // Neither Redis nor its client has a settable clock, so this script ages the entry instead. It changes the
        // expiry in the server, and the absolute expiration that the client stores with the value.
        private const string Age = """
            local left = redis.call('PTTL', KEYS[1])
            if left < 0 then return end
            if redis.call('HGET', KEYS[1], 'absexp') ~= '-1' then redis.call('HINCRBY', KEYS[1], 'absexp', ARGV[1]) end
            redis.call('PEXPIRE', KEYS[1], left - ARGV[2])
            """;

        private RunningProcess? _server;
        private ConnectionMultiplexer? _connection;
        private RedisCache? _cache;

        protected override DateTimeOffset Now => TimeProvider.System.GetUtcNow();

        public override async ValueTask InitializeAsync()
        {
            Tier.RequireProgram(Server);
            int port = TestKit.Processes.Ports.Next();
            _server = RunningProcess.Start(Server, "--bind", "127.0.0.1", "--port", $"{port}", "--save", "");
            await _server.LineAsync("Ready to accept", Token);
            _connection = await ConnectionMultiplexer.ConnectAsync(
                $"127.0.0.1:{port},connectTimeout=60000,syncTimeout=60000");
            _cache = new(new RedisCacheOptions { ConnectionMultiplexerFactory = async () => _connection });
        }

        public override async ValueTask DisposeAsync()
        {
            _cache?.Dispose();
            if (_connection is not null) await _connection.DisposeAsync();
            if (_server is not null) await _server.DisposeAsync();
        }

        protected override IDistributedCache CacheAt(int instance) => _cache!;

        protected override Task PassAsync(TimeSpan time) =>
            _connection!.GetDatabase().ScriptEvaluateAsync(Age, ["key"], [-time.Ticks, (long)time.TotalMilliseconds]);
    }
}
