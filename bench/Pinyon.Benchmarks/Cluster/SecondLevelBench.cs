using System.Diagnostics;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks.Cluster;

/// <summary>Gets through IDistributedCache: keys of two other processes, against a local redis-server.</summary>
internal static class SecondLevelBench
{
    public const string ChildCommand = "second-level-node";

    private const string Ready = "Ready to accept";
    private const int Keys = 1_000;
    private const int WarmUps = 6;

    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(1);

    public static async Task RunAsync(int rounds, int bytes)
    {
        string[] ports = [.. EmbeddedNode.FreePorts(4).Select(port => $"{port}")];
        using var server = new Child("redis-server", ["--bind", "127.0.0.1", "--port", ports[3], "--save", ""]);
        using var second = new Child(Environment.ProcessPath!, [ChildCommand, "1", .. ports[..3]]);
        using var third = new Child(Environment.ProcessPath!, [ChildCommand, "2", .. ports[..3]]);
        using IHost host = await StartAsync(0, ports[..3]);
        using var redis = new RedisCache(new RedisCacheOptions { Configuration = $"127.0.0.1:{ports[3]}" });
        var node = host.Services.GetRequiredService<PinyonNode>();
        var ours = host.Services.GetRequiredService<IDistributedCache>();
        string[] keys = [.. Enumerable.Range(0, 10 * Keys).Select(i => $"key-{i}")
            .Where(key => node.GetOwner(key).Name != node.Self.Name).Take(Keys)];
        foreach (string key in keys)
        {
            await Task.WhenAll(ours.SetAsync(key, new byte[bytes]), redis.SetAsync(key, new byte[bytes]));
        }

        Console.WriteLine($"{Keys} keys with {bytes} bytes each; medians of {rounds} interleaved rounds of 1 s.\n");
        Console.WriteLine("| callers | Pinyon, gets/s | Redis, gets/s | ratio | lowest | highest | aim |");
        Console.WriteLine("|---|---|---|---|---|---|---|");
        Console.WriteLine($"{await CompareAsync(ours, redis, keys, callers: 32, rounds)} 4 |");
        Console.WriteLine($"{await CompareAsync(ours, redis, keys, callers: 1, rounds)} 2 |");
        GroupStatistics counts = node.GetGroup("distributed").Statistics;
        Console.WriteLine($"\nOther processes answered {counts.PeerLoads:N0} of Pinyon's {counts.Gets:N0} gets.");
    }

    public static async Task RunChildAsync(string[] arguments)
    {
        using IHost host = await StartAsync(int.Parse(arguments[0]), arguments[1..]);
        Console.WriteLine(Ready);
        await host.WaitForShutdownAsync();
    }

    private static async Task<IHost> StartAsync(int number, string[] ports)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.AddPinyon().AddDistributedCache().Configure(options =>
        {
            options.Name = $"node{number}";
            options.AddGroup("distributed", group => group.EnableNearCache = false);
            for (int i = 0; i < ports.Length; i++) options.Members.Add(new Member($"node{i}", $"127.0.0.1:{ports[i]}"));
        });
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private static async Task<string> CompareAsync(
        IDistributedCache ours, IDistributedCache redis, string[] keys, int callers, int rounds)
    {
        List<(double Ours, double Redis)> rates = [];
        for (int round = -WarmUps; round < rounds; round++)
        {
            var pair = (await RateAsync(ours, keys, callers), await RateAsync(redis, keys, callers));
            if (round >= 0) rates.Add(pair);
        }

        double[] ratios = [.. rates.Select(rate => rate.Ours / rate.Redis)];
        return $"| {callers} | {Median(rates.Select(rate => rate.Ours)):N0} "
            + $"| {Median(rates.Select(rate => rate.Redis)):N0} "
            + $"| {Median(ratios):F2} | {ratios.Min():F2} | {ratios.Max():F2} |";

        double Median(IEnumerable<double> values) => values.Order().ElementAt(rounds / 2);
    }

    private static async Task<double> RateAsync(IDistributedCache cache, string[] keys, int callers)
    {
        using var end = new CancellationTokenSource(RoundTime);
        long began = TimeProvider.System.GetTimestamp();
        int[] gets = await Task.WhenAll(Enumerable.Range(0, callers).Select(CallAsync));
        return gets.Sum() / TimeProvider.System.GetElapsedTime(began).TotalSeconds;

        async Task<int> CallAsync(int seed)
        {
            var random = new Random(seed);
            int count = 0;
            for (; !end.IsCancellationRequested; count++)
            {
                _ = await cache.GetAsync(keys[random.Next(keys.Length)], CancellationToken.None)
                    ?? throw new InvalidOperationException("A key is missing.");
            }

            return count;
        }
    }

    /// <summary>A process that has said that it is ready.</summary>
    private sealed class Child : IDisposable
    {
        private readonly Process _process;

        public Child(string program, string[] arguments)
        {
            _process = Process.Start(new ProcessStartInfo(program, arguments)
            {
                UseShellExecute = false,
                RedirectStandardOutput = true,
            })!;
            for (string line = ""; !line.Contains(Ready, StringComparison.Ordinal);)
            {
                line = _process.StandardOutput.ReadLine() ?? throw new InvalidOperationException($"{program} ended.");
            }
        }

        public void Dispose()
        {
            _process.Kill();
            _process.Dispose();
        }
    }
}
