using System.Text.Json;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>The workloads of applications that are clients of Pinyon servers.</summary>
internal static class ClientWorkloads
{
    private const string Key = "shared";

    /// <summary>Starts a client with the given settings, each as KEY=VALUE. It runs until the process exits.</summary>
    public static async Task<HybridCache> StartAsync(string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddCommandLine(settings);
        builder.AddPinyon(options => options.MemoryBytes = 16 << 20).AddHybridCache();
        IHost host = builder.Build();
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync(Key, -1);
        return cache;
    }

    /// <summary>
    /// Starts many clients, and prints "ready". For each line of input, which is a number of writes, then prints the
    /// latencies of writes to a key that all clients have in their L1, and the number of stale reads.
    /// </summary>
    public static async Task ServeManyAsync(int count, string[] settings)
    {
        var clients = new HybridCache[count];
        for (int i = 0; i < count; i++) clients[i] = await StartAsync(settings);
        Console.WriteLine("ready");
        int value = 0;
        while (await Worker.ReadLineAsync() is { } line)
        {
            double[] seconds = new double[int.Parse(line)];
            int stale = 0;
            for (int i = 0; i < seconds.Length; i++)
            {
                await FillL1Async(clients);
                long start = TimeProvider.System.GetTimestamp();
                await clients[0].SetAsync(Key, ++value);
                seconds[i] = TimeProvider.System.GetElapsedTime(start).TotalSeconds;
                stale += (await Task.WhenAll(clients.Select(ReadAsync))).Count(read => read != value);
            }

            Console.WriteLine(JsonSerializer.Serialize(new { seconds, stale }));
        }
    }

    /// <summary>Puts keys in a client's L1 cache, prints "ready", and keeps them there.</summary>
    public static async Task HoldCopiesAsync(int count, string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddCommandLine(settings);
        builder.AddPinyon().AddHybridCache(options =>
        {
            options.MaxLocalEntries = 2 * count;
            options.MaxLocalBytes = 1 << 30;
        });
        using IHost host = builder.Build();
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        string[] keys = [.. Enumerable.Range(0, count).Select(number => $"copy:{number}")];
        int misses;
        do
        {
            misses = 0;
            foreach (string[] batch in keys.Chunk(64))
            {
                Task[] reads = Array.ConvertAll(batch, GetAsync);
                misses += reads.Count(read => !read.IsCompleted);
                await Task.WhenAll(reads);
            }
        }
        while (misses > count / 100);

        Console.WriteLine("ready");
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        while (await timer.WaitForNextTickAsync()) await GetAsync(keys[0]); // Keeps the read lease.

        Task GetAsync(string key) => cache.GetOrCreateAsync(key, _ => new ValueTask<int>(1)).AsTask();
    }

    // Only an L1 hit completes synchronously.
    private static async Task FillL1Async(HybridCache[] clients)
    {
        while (clients.Select(ReadAsync).Where(read => !read.IsCompleted).ToArray() is [_, ..] misses)
        {
            await Task.WhenAll(misses);
        }
    }

    private static Task<int> ReadAsync(HybridCache cache) =>
        cache.GetOrCreateAsync<int>(Key, _ => throw new InvalidOperationException("The key is missing.")).AsTask();
}
