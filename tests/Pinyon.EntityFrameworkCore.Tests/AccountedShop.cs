using System.Data.Common;
using Dapper;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Extensions for a <see cref="Shop"/> on PostgreSQL whose entries age by a test's clock.</summary>
internal static class AccountedShop
{
    /// <summary>Runs SQL as another program, whose session then publishes its counters at once.</summary>
    public static async Task ExecuteAsync(string connection, string sql)
    {
        await using var other = new NpgsqlConnection($"{connection};Pooling=false");
        await other.ExecuteAsync($"{sql}; SELECT pg_stat_force_next_flush()");
    }

    /// <summary>Ends the sessions that have prepared a database, so that all their counters are published.</summary>
    public static async Task EndSessionsAsync(string connection)
    {
        await using var pooled = new NpgsqlConnection(connection);
        NpgsqlConnection.ClearPool(pooled);
        await using var other = new NpgsqlConnection($"{connection};Pooling=false");
        await other.ExecuteAsync("""
            SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity
            WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name NOT LIKE 'pinyon%'
            """);
    }

    public static DatabaseMonitor GetMonitor(this Shop shop, int instance = 0)
    {
        using ShopContext db = shop.Open(instance);
        DbConnection connection = db.Database.GetDbConnection();
        if (!DatabaseAddress.Of(connection).IsDefinite) db.Database.OpenConnection();
        return shop.Get<TableAccountant>(instance).Use(connection).ShouldNotBeNull();
    }

    /// <summary>Waits for a new reading of each instance, so that no hit depends on the speed of the machine.</summary>
    public static async Task ReadCountersAsync(this Shop shop)
    {
        IEnumerable<int> instances = Enumerable.Range(0, shop.Instances.Count);
        await Task.WhenAll(instances.Select(i => shop.Get<TableAccountant>(i).Host!.Reports.FlushAsync(default)));
        await Task.WhenAll(instances.Select(i => shop.ReadCountersAsync(i)));
    }

    public static async Task ReadCountersAsync(this Shop shop, int instance)
    {
        DatabaseMonitor monitor = shop.GetMonitor(instance);
        long now = shop.Get<TableAccountant>(instance).Host!.Group.Api.L2.Time.Now;
        await Wait.UntilAsync(() =>
        {
            monitor.Link.Problem.ShouldBeNull();
            monitor.TryShareForSuccessors();
            return monitor.SharedAt > now;
        });
    }
}
