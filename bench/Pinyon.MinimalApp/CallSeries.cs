using System.Runtime;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.MinimalApp;

/// <summary>Makes a series of cache calls, and counts their outcomes.</summary>
/// <param name="services">The application's services.</param>
/// <param name="database">The value that factories load, or "down" to make them throw.</param>
internal sealed class CallSeries(IServiceProvider services, string database)
{
    private const int TagCount = 20;

    private static readonly TimeProvider Time = TimeProvider.System;

    private static readonly HybridCacheEntryOptions ShortLived =
        new() { Expiration = TimeSpan.FromSeconds(1), LocalCacheExpiration = TimeSpan.FromSeconds(1) };

    private readonly HybridCache _cache = services.GetRequiredService<HybridCache>();
    private int _failed;
    private int _queries;
    private int _stale;
    private int _waited;

    private IDistributedCache Sessions => services.GetRequiredService<IDistributedCache>();

    /// <summary>Returns the counts as JSON, when all calls have ended.</summary>
    /// <param name="perSecond">The rate at which calls start, or 0 to start each when the previous one ends.</param>
    /// <param name="calls">An operation and a key number for each call, such as "read:7".</param>
    public async Task<string> RunAsync(int perSecond, string[] calls)
    {
        long start = Time.GetTimestamp();
        List<Task> started = [];
        foreach (string call in calls)
        {
            started.Add(CountAsync(call));
            await (perSecond == 0 ? started[^1] : WaitUntilAsync((double)started.Count / perSecond));
        }

        await Task.WhenAll(started);
        return $$"""{"failed":{{_failed}},"queries":{{_queries}},"stale":{{_stale}},"waited":{{_waited}},"""
            + $"\"seconds\":{Time.GetElapsedTime(start).TotalSeconds},\"methods\":{JitInfo.GetCompiledMethodCount()}}}";

        Task WaitUntilAsync(double seconds) =>
            Task.Delay(TimeSpan.FromSeconds(Math.Max(0, seconds - Time.GetElapsedTime(start).TotalSeconds)), Time);
    }

    /// <summary>Makes one call, such as "read:7".</summary>
    public Task CallAsync(string call)
    {
        string[] parts = call.Split(':');
        int number = int.Parse(parts[1]);
        return CallAsync(parts[0], $"product:{number}", $"category:{number % TagCount}");
    }

    private async Task CountAsync(string call)
    {
        try
        {
            Task task = CallAsync(call);
            if (!task.IsCompleted) _waited++;
            await task;
        }
        catch (Exception exception) when (exception is not ArgumentException)
        {
            Interlocked.Increment(ref _failed);
        }
    }

    private Task CallAsync(string operation, string key, string tag) => operation switch
    {
        "read" => ReadAsync(key, tag, options: null),
        "read-short-lived" => ReadAsync(key, tag, ShortLived),
        "remove" => _cache.RemoveAsync(key).AsTask(),
        "remove-tag" => _cache.RemoveByTagAsync(tag).AsTask(),
        "remove-unused-tag" => _cache.RemoveByTagAsync($"unused:{tag}").AsTask(),
        "get-session" => Sessions.GetAsync($"session:{key}"),
        "set-session" => Sessions.SetAsync($"session:{key}", new byte[100]),
        _ => throw new ArgumentOutOfRangeException(nameof(operation)),
    };

    private async Task ReadAsync(string key, string tag, HybridCacheEntryOptions? options)
    {
        Product product = await _cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(Query(key)), options, [tag]);
        if (product.Description != database) Interlocked.Increment(ref _stale);
    }

    private Product Query(string key)
    {
        Interlocked.Increment(ref _queries);
        return database == "down" ? throw new IOException("The database is down.") : new Product(key, database);
    }

    private sealed record Product(string Name, string Description);
}
