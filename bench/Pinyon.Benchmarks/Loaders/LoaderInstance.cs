using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks.Loaders;

/// <summary>One instance of an application that loads rows from PostgreSQL into caches with default settings.</summary>
internal static class LoaderInstance
{
    /// <summary>Starts an instance with a Pinyon node, and serves the driver's requests.</summary>
    /// <param name="name">The name of this node.</param>
    /// <param name="members">All members, each as NAME=HOST:PORT.</param>
    /// <param name="postgres">The connection string.</param>
    public static Task ServePinyonAsync(string name, string[] members, string postgres)
    {
        HostApplicationBuilder builder = CreateBuilder(postgres);
        builder.AddPinyon(options => options.Name = name)
            .UseStatic(members)
            .AddHybridCache()
            .AddEntityFrameworkCore<StoreDatabase>()
            .AddBatchGroup(
                "batch",
                (IReadOnlyList<int> ids, IDbContextFactory<StoreDatabase> databases, CancellationToken token) =>
                    StoreQueries.LoadItemsAsync(databases, ids, token))
            .AddGroup("single", (int id, IDbContextFactory<StoreDatabase> databases, CancellationToken token) =>
                StoreQueries.LoadItemAsync(databases, id, token))
            .AddGroup("entity", (int id, IDbContextFactory<StoreDatabase> databases, CancellationToken token) =>
                StoreQueries.LoadOrderAsync(databases, id, token))
            .AddGroup("record", (int id, IDbContextFactory<StoreDatabase> databases, CancellationToken token) =>
                StoreQueries.LoadRecordAsync(databases, id, token));
        return ServeAsync(builder);
    }

    /// <summary>Starts an instance whose caches use only its own memory, and serves the driver's requests.</summary>
    public static Task ServeRivalsAsync(string postgres)
    {
        HostApplicationBuilder builder = CreateBuilder(postgres);
        builder.Services.AddMemoryCache().AddHybridCache();
        builder.Services.AddFusionCache();
        return ServeAsync(builder);
    }

    private static HostApplicationBuilder CreateBuilder(string postgres)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddPooledDbContextFactory<StoreDatabase>(options => options.UseNpgsql(postgres));
        return builder;
    }

    private static async Task ServeAsync(HostApplicationBuilder builder)
    {
        using IHost host = builder.Build();
        await host.StartAsync();
        var workloads = new LoaderWorkloads(host.Services);
        await Worker.ServeAsync(workloads.CreateHitsAsync, workloads.CountAsync);
    }
}
