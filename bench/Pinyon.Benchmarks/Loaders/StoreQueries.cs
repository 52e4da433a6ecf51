using Microsoft.EntityFrameworkCore;

namespace Pinyon.Benchmarks.Loaders;

/// <summary>The queries and the save that all caches share. Each takes its own context from the pool.</summary>
internal static class StoreQueries
{
    private static int _orderLoads;

    /// <summary>The number of times that this process has loaded an order.</summary>
    public static int OrderLoads => Volatile.Read(ref _orderLoads);

    public static async Task<Item?> LoadItemAsync(
        IDbContextFactory<StoreDatabase> databases, int id, CancellationToken token)
    {
        await using StoreDatabase db = await databases.CreateDbContextAsync(token);
        return await db.Items.AsNoTracking().FirstOrDefaultAsync(item => item.Id == id, token);
    }

    public static async Task<Dictionary<int, Item>> LoadItemsAsync(
        IDbContextFactory<StoreDatabase> databases, IReadOnlyList<int> ids, CancellationToken token)
    {
        await using StoreDatabase db = await databases.CreateDbContextAsync(token);
        return await db.Items.AsNoTracking()
            .Where(item => ids.Contains(item.Id))
            .ToDictionaryAsync(item => item.Id, token);
    }

    public static async Task<Order> LoadOrderAsync(
        IDbContextFactory<StoreDatabase> databases, int id, CancellationToken token)
    {
        Interlocked.Increment(ref _orderLoads);
        await using StoreDatabase db = await databases.CreateDbContextAsync(token);
        return await db.Orders.AsNoTracking().Include(order => order.Lines).FirstAsync(order => order.Id == id, token);
    }

    public static async Task<OrderRecord> LoadRecordAsync(
        IDbContextFactory<StoreDatabase> databases, int id, CancellationToken token) =>
        OrderRecord.From(await LoadOrderAsync(databases, id, token));

    /// <summary>Adds a unit to an order's line, and returns the line's new quantity.</summary>
    public static async Task<int> AddUnitAsync(IDbContextFactory<StoreDatabase> databases, int lineId)
    {
        await using StoreDatabase db = await databases.CreateDbContextAsync();
        OrderLine line = await db.OrderLines.FirstAsync(each => each.Id == lineId);
        line.AddUnit();
        await db.SaveChangesAsync();
        return line.Quantity;
    }
}
