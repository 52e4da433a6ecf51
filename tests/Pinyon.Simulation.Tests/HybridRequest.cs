using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Serialization;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>One request of a client to the HybridCache of a node.</summary>
internal sealed class HybridRequest(
    SimulatedClient client, World world, HistoryRecorder history, SimulatedNode node, string key)
{
    private static readonly string[] Tags = [SimulatedClient.Tag];

    private readonly PinyonHybridCache _cache = node.Cache ??= NewCache(node, world);
    private readonly Origin _origin = world.Scenario.Factories!;

    public Task SendAsync(bool isGet) => (isGet ? 0 : world.Random.NextDouble()) switch
    {
        < 0.5 => GetAsync(),
        _ when world.Scenario.HasNestedEntries => RemoveTagAsync(),
        < 0.7 => SetAsync(world.NextValue()),
        < 0.85 => DeleteAsync(() => _cache.RemoveAsync(key)),
        < 0.9 => DeleteAsync(() => _cache.ExpireAsync(key)),
        < 0.95 => RemoveTagAsync(),
        _ => client.RemoveAllAsync(node, () => _cache.ClearAsync(allowFailSafe: world.Random.Next(2) == 0)),
    };

    private static ClusterHybridCache NewCache(SimulatedNode node, World world)
    {
        // The meter is disposed with the services, so it does not keep the simulation alive.
        using ServiceProvider services = new ServiceCollection()
            .AddLogging().AddMetrics().AddSingleton<DependencyReporter>()
            .AddSingleton(new ValueCodecProvider(new ServiceCollection().BuildServiceProvider()))
            .BuildServiceProvider();
        var options = new PinyonHybridCacheOptions
        {
            OnEvent = world.Scenario.OnEvent,
            TrackDependencies = world.Scenario.HasNestedEntries,
        };
        return new(node.Group, options, services);
    }

    private Task SetAsync(long value) => client.WriteAsync(
        key, client.Begin(node, OperationKind.Set, value), () => _cache.SetAsync(key, $"{value}", tags: Tags));

    private Task DeleteAsync(Func<ValueTask> remove) =>
        client.WriteAsync(key, client.Begin(node, OperationKind.Delete), remove);

    private Task RemoveTagAsync() => client.RemoveAllAsync(node, () => _cache.RemoveByTagAsync(SimulatedClient.Tag));

    private async Task GetAsync()
    {
        Operation get = client.Begin(node, OperationKind.Get);
        bool leaves = world.Random.NextDouble() < _origin.Throws;
        using var timeout = new CancellationTokenSource(
            leaves ? world.UpTo(_origin.Slowest) + TimeSpan.FromMilliseconds(1) : Timeout.InfiniteTimeSpan, node.Time);
        try
        {
            ValueTask<string> read = world.Scenario.HasNestedEntries
                ? _cache.GetOrCreateAsync($"outer:{key}", get, ReadAsync, cancellationToken: timeout.Token)
                : ReadAsync(get, timeout.Token);
            string value = await read.AsTask().WaitAsync(node.Process.Stopping.Token);
            history.Add(key, client.Ended(get, error: null) with { Value = long.Parse(value) });
        }
        catch (Exception fault) when (fault is IOException or OperationCanceledException)
        {
            history.Add(key, get with { End = history.Now(), Outcome = OperationOutcome.Unknown });
        }
    }

    private ValueTask<string> ReadAsync(Operation get, CancellationToken cancellationToken) =>
        _cache.GetOrCreateAsync(key, get, LoadAsync, options: null, tags: null, cancellationToken);

    // A load takes its version between the call and the start of its factory, and is ordered at that moment.
    private async ValueTask<string> LoadAsync(Operation get, PinyonEntryContext context, CancellationToken ignored)
    {
        (long value, long began, double mood) = (world.NextValue(), history.Now().Order, world.Random.NextDouble());
        bool hangs = mood >= 1 - _origin.Hangs;
        await Task.Delay(hangs ? _origin.Hanging : world.UpTo(_origin.Slowest), node.Time, CancellationToken.None);
        if (mood < _origin.Throws) throw new IOException("The origin is down.");

        Operation load = get with { Kind = OperationKind.Load, Value = value, DisputedUntil = began };
        history.Add(key, load with { End = history.Now() });
        if (_origin.MaxTimeToLive is { } longest) context.Expiration = world.UpTo(longest);
        context.Tags = Tags;
        return $"{value}";
    }
}
