using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.Benchmarks.Loaders;

/// <summary>Reads that load from PostgreSQL: a cold start, single requests for orders, and hits of orders.</summary>
/// <remarks>
/// A request names its reader. The readers of items are the groups "batch" and "single", "hybrid" and "fusion". Those
/// of orders are the groups "entity" and "record", "hybrid.entity", "hybrid.record" and "memory".
/// </remarks>
internal sealed class LoaderWorkloads(IServiceProvider services)
{
    /// <summary>The reply to a read of an order that has thrown.</summary>
    private const int Failed = -1;

    /// <summary>The orders whose hits are timed. The driver states their number on the benchmark page.</summary>
    private static readonly int[] HitIds = [.. Enumerable.Range(1, 10)];

    private readonly IDbContextFactory<StoreDatabase> _databases =
        services.GetRequiredService<IDbContextFactory<StoreDatabase>>();

    private int _failures;

    private HybridCache Hybrid => field ??= services.GetRequiredService<HybridCache>();

    public async Task<double> CountAsync(string request) => request.Split('-') switch
    {
        ["cold", var reader, var first, var count, var callers] =>
            await ReadEachItemAsync(GetItemReader(reader), int.Parse(first), int.Parse(count), int.Parse(callers)),
        ["read", var reader, var id] => await ReadUnitsAsync(reader, int.Parse(id)),
        ["save", var lineId] => await StoreQueries.AddUnitAsync(_databases, int.Parse(lineId)),
        ["loads"] => StoreQueries.OrderLoads,
        _ => throw new ArgumentException($"Unknown request '{request}'.", nameof(request)),
    };

    public Task<Workload> CreateHitsAsync(string reader) => Task.FromResult(IsEntityReader(reader)
        ? Workload.Create(HitIds, GetEntityReader(reader))
        : Workload.Create(HitIds, GetRecordReader(reader)));

    private static bool IsEntityReader(string name) => name is "entity" or "hybrid.entity";

    /// <summary>Reads each item of a range once, in a seeded order, and returns the number of failed reads.</summary>
    private async Task<int> ReadEachItemAsync(Func<int, ValueTask<Item?>> read, int first, int count, int callers)
    {
        int[] ids = [.. Enumerable.Range(first, count)];
        new Random(first).Shuffle(ids);
        int next = -1;
        int failuresBefore = _failures;
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(RunCallerAsync)));
        return _failures - failuresBefore;

        async Task RunCallerAsync()
        {
            for (int i = Interlocked.Increment(ref next); i < count; i = Interlocked.Increment(ref next))
            {
                try
                {
                    Item? item = await read(ids[i]);
                    if (item?.Id != ids[i]) CountFailure($"Key {ids[i]} has returned '{item}'.");
                }
                catch (Exception exception)
                {
                    CountFailure(exception.Message);
                }
            }
        }
    }

    /// <summary>Returns the units in all lines of an order, or <see cref="Failed"/>.</summary>
    private async Task<int> ReadUnitsAsync(string reader, int id)
    {
        try
        {
            if (!IsEntityReader(reader)) return (await GetRecordReader(reader)(id))!.Lines.Sum(line => line.Quantity);

            // A line that does not refer to its own order is not counted, which makes the read wrong.
            Order order = (await GetEntityReader(reader)(id))!;
            return order.Lines.Where(line => line.Order == order).Sum(line => line.Quantity);
        }
        catch (Exception exception)
        {
            CountFailure(exception.Message);
            return Failed;
        }
    }

    private void CountFailure(string reason)
    {
        if (Interlocked.Increment(ref _failures) == 1) Console.Error.WriteLine($"The first failed read: {reason}");
    }

    private Func<int, ValueTask<Item?>> GetItemReader(string name)
    {
        if (name is "hybrid") return GetHybridReader("item", StoreQueries.LoadItemAsync);
        if (name is not "fusion") return GetGroupReader<Item>(name);

        var cache = services.GetRequiredService<IFusionCache>();
        return id => cache.GetOrSetAsync($"item:{id}", token => StoreQueries.LoadItemAsync(_databases, id, token));
    }

    private Func<int, ValueTask<Order?>> GetEntityReader(string name) => name is "hybrid.entity"
        ? GetHybridReader<Order>("entity", StoreQueries.LoadOrderAsync!)
        : GetGroupReader<Order>(name);

    private Func<int, ValueTask<OrderRecord?>> GetRecordReader(string name)
    {
        if (name is "hybrid.record") return GetHybridReader<OrderRecord>("record", StoreQueries.LoadRecordAsync!);
        if (name is not "memory") return GetGroupReader<OrderRecord>(name);

        var cache = services.GetRequiredService<IMemoryCache>();
        return id => cache.TryGetValue(id, out OrderRecord? order) ? new(order) : LoadAsync(id);

        async ValueTask<OrderRecord?> LoadAsync(int id) =>
            cache.Set(id, await StoreQueries.LoadRecordAsync(_databases, id, CancellationToken.None));
    }

    private Func<int, ValueTask<T?>> GetGroupReader<T>(string name)
        where T : class
    {
        var group = services.GetRequiredKeyedService<ITypedGroup<int, T>>(name);
        return id => group.GetAsync(id);
    }

    private Func<int, ValueTask<T?>> GetHybridReader<T>(
        string prefix, Func<IDbContextFactory<StoreDatabase>, int, CancellationToken, Task<T?>> load)
        where T : class => id => Hybrid.GetOrCreateAsync(
        $"{prefix}:{id}",
        (Load: load, Databases: _databases, Id: id),
        static (state, token) => new ValueTask<T?>(state.Load(state.Databases, state.Id, token)));
}
