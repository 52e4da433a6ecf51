using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.HybridBench;

/// <summary>An application in a process of its own, which answers each line of its input with a number.</summary>
internal sealed class Instance(PinyonHybridCache near, HybridCache far)
{
    private const int Callers = 32;

    private static readonly TimeProvider Time = TimeProvider.System;
    private static readonly string Value = new('x', 100);
    private static readonly string[] HotKeys = [.. Enumerable.Range(0, 1000).Select(i => $"hot:{i}")];

    private int _seed = Environment.ProcessId * 1000;
    private int _loads;

    public static string[] FreeMembers(int count)
    {
        TcpListener[] free = [.. Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0))];
        Array.ForEach(free, listener => listener.Start());
        string[] members = [.. free.Select((listener, i) => $"n{i}={listener.LocalEndpoint}")];
        Array.ForEach(free, listener => listener.Dispose());
        return members;
    }

    public static async Task<IHost> StartAsync(string name, string[] members)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddPinyon(options => options.Name = name).UseStatic(members)
            .AddHybridCache()
            .AddKeyedHybridCache("far", options => options.MaximumLocalEntries = 0)
            .AddGroup("hybrid-far", group => group.EnableNearCache = false);
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    public static async Task ServeAsync(string name, string[] members)
    {
        using IHost host = await StartAsync(name, members);
        var instance = new Instance(
            host.Services.GetRequiredService<PinyonHybridCache>(),
            host.Services.GetRequiredKeyedService<HybridCache>("far"));
        var node = host.Services.GetRequiredService<PinyonNode>();
        while (await Task.Run(Console.ReadLine) is { } line)
        {
            Console.WriteLine(await instance.AnswerAsync(line.Split(' '), node));
        }
    }

    private static async Task<double> MillisecondsAsync(Func<ValueTask> call)
    {
        long began = Time.GetTimestamp();
        await call();
        return Time.GetElapsedTime(began).TotalMilliseconds;
    }

    private static async Task<double> SumAsync(int callers, Func<int, Task<int>> call) =>
        (await Task.WhenAll(Enumerable.Range(0, callers).Select(i => Task.Run(() => call(i))))).Sum();

    private async Task<double> AnswerAsync(string[] words, PinyonNode node) => words switch
    {
        ["cpu"] => Environment.CpuUsage.TotalTime.TotalSeconds,
        ["unreachable"] => (await Task.WhenAll(node.Members.Select(it => node.PingAsync(it.Name)))).Count(up => !up),
        ["entries"] => node.GetGroup("hybrid").Statistics.Entries,
        ["revoked"] => node.GetGroup("hybrid").Statistics.NearCache.Invalidations,
        ["calls"] => node.Statistics.PeerCalls,
        ["owns", var key] => node.GetOwner(key).Name == node.Self.Name ? 1 : 0,
        ["mix", var cache] => await SumAsync(Callers, _ => MixAsync(cache is "near" ? near : far)),
        ["miss", var key] => await SumAsync(334, _ => near.GetOrCreateAsync(key, LoadAsync).AsTask()),
        ["loads"] => Interlocked.Exchange(ref _loads, 0),
        ["set", var key] => await MillisecondsAsync(() => near.SetAsync(key, Value, tags: ["all"])),
        ["has", var key] => (await near.TryGetAsync<string>(key)).Found ? 1 : 0,
        ["remove", var key] => await MillisecondsAsync(() => near.RemoveAsync(key)),
        ["untag", var tag] => await MillisecondsAsync(() => near.RemoveByTagAsync(tag)),
        ["fill"] => await SumAsync(100, FillAsync),
        _ => throw new ArgumentException($"'{words[0]}' is no command.", nameof(words)),
    };

    /// <returns>The reads of two seconds, in which every twentieth call is a write.</returns>
    private async Task<int> MixAsync(HybridCache cache)
    {
        var random = new Random(Interlocked.Increment(ref _seed));
        int reads = 0;
        for (long began = Time.GetTimestamp(); Time.GetElapsedTime(began).TotalSeconds < 2;)
        {
            await cache.SetAsync(HotKeys[random.Next(HotKeys.Length)], Value);
            for (int i = 0; i < 19; i++, reads++)
            {
                await cache.GetOrCreateAsync(HotKeys[random.Next(HotKeys.Length)], _ => new ValueTask<string>(Value));
            }
        }

        return reads;
    }

    private async Task<int> FillAsync(int caller)
    {
        for (int i = 0; i < 10_000; i++) await near.SetAsync($"{caller}:{i}", "value", tags: ["all"]);
        return 0;
    }

    private async ValueTask<int> LoadAsync(CancellationToken token)
    {
        await Task.Delay(TimeSpan.FromMilliseconds(50), Time, token);
        return Interlocked.Increment(ref _loads);
    }
}
