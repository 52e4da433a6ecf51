using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>L1 hits, and EF Core queries and saves outside a factory, for the cost of dependency tracking.</summary>
internal sealed class EntityFrameworkWorkloads(HybridCache cache, IDbContextFactory<ProductDatabase> databases)
{
    private static readonly int[] Ids = [.. Enumerable.Range(1, 100)];

    /// <summary>Starts a single node, fills the database, and serves the driver's requests.</summary>
    /// <param name="tracksDependencies">Whether to call <c>AddEntityFrameworkCore</c>.</param>
    /// <param name="postgres">A PostgreSQL connection string, or null for SQLite in memory.</param>
    public static async Task ServeAsync(bool tracksDependencies, string? postgres)
    {
        await using var sqlite = new SqliteConnection("Data Source=:memory:");
        await sqlite.OpenAsync();

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddPooledDbContextFactory<ProductDatabase>(
            options => _ = postgres is null ? options.UseSqlite(sqlite) : options.UseNpgsql(postgres));
        PinyonBuilder pinyon = builder.AddPinyon(options => options.MemoryBytes = 64 << 20)
            .Configure(options => options.JoinLocal = false)
            .AddHybridCache()
            .AddGroup("hybrid", group => group.LoadTimeout = TimeSpan.FromHours(1)); // For the unfinished factory.
        if (tracksDependencies)
        {
            pinyon.AddEntityFrameworkCore<ProductDatabase>();
        }

        using IHost host = builder.Build();
        await host.StartAsync();
        var workloads = ActivatorUtilities.CreateInstance<EntityFrameworkWorkloads>(host.Services);
        await workloads.FillAsync();
        await Worker.ServeAsync(name => Task.FromResult(workloads.Create(name)));
    }

    private async Task FillAsync()
    {
        await using ProductDatabase database = await databases.CreateDbContextAsync();
        if (!await database.Database.EnsureCreatedAsync()) return;

        database.Products.AddRange(Ids.Select(id => new Product { Id = id, Text = new string('x', Keys.ValueBytes) }));
        await database.SaveChangesAsync();
    }

    private Workload Create(string name) => name switch
    {
        "hit" => Workload.Create([Keys.All.First()], GetTextAsync),
        "hit-beside-factory" => CreateHitsBesideFactory(),
        "query" => Workload.Create(Ids, QueryTextAsync),
        "save" => Workload.Create(Ids, SaveTextAsync),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

    /// <summary>Starts a factory that never returns. The workload fails if the cache stops waiting for it.</summary>
    private Workload CreateHitsBesideFactory()
    {
        var never = new TaskCompletionSource<string>();
        Task load = cache.GetOrCreateAsync("unfinished", _ => new ValueTask<string>(never.Task)).AsTask();
        return Workload.Create(
            [Keys.All.First()],
            key => load.IsCompleted ? throw new InvalidOperationException("The factory ended.") : GetTextAsync(key));
    }

    private ValueTask<string> GetTextAsync(string key) =>
        cache.GetOrCreateAsync(key, this, static (workloads, _) => workloads.QueryTextAsync(Ids[0]));

    private async ValueTask<string> SaveTextAsync(int id)
    {
        await using ProductDatabase database = await databases.CreateDbContextAsync();
        var product = new Product { Id = id, Text = new string('x', Keys.ValueBytes) };
        database.Update(product);
        await database.SaveChangesAsync();
        return product.Text;
    }

    private async ValueTask<string> QueryTextAsync(int id)
    {
        await using ProductDatabase database = await databases.CreateDbContextAsync();
        Product product = await database.Products.AsNoTracking().SingleAsync(row => row.Id == id);
        return product.Text;
    }
}

internal sealed class ProductDatabase(DbContextOptions<ProductDatabase> options) : DbContext(options)
{
    public DbSet<Product> Products => Set<Product>();
}
