using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Instances of an application in this process, with one database and a cluster on loopback.</summary>
internal sealed class Shop : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-efcore-");
    private readonly string? _connection;
    private readonly ConcurrentDictionary<HybridCacheEventKind, int> _events = [];

    private Shop(string? connection) => _connection = connection;

    public List<IHost> Instances { get; } = [];

    public ConcurrentQueue<string> Log { get; } = [];

    /// <summary>The number of factory calls on all instances.</summary>
    public int Loads => _events.GetValueOrDefault(HybridCacheEventKind.Load);

    public int RemovedTags => _events.GetValueOrDefault(HybridCacheEventKind.Cleared);

    /// <summary>Returns the causes that an instance has reported so far, each with its table.</summary>
    public string[] GetNotices(int instance = 0) =>
        [.. Get<DependencyReporter>(instance).Counts.Select(each => $"{each.Key.Cause} {each.Key.Table}".Trim())];

    /// <summary>Creates a database with three products, and starts the instances.</summary>
    /// <param name="connection">A connection string for PostgreSQL or MySQL, or null for SQLite.</param>
    /// <param name="instances">The number of instances.</param>
    /// <param name="configure">Adds to the registration of each instance.</param>
    public static async Task<Shop> StartAsync(
        string? connection = null, int instances = 1, Action<PinyonBuilder>? configure = null)
    {
        var shop = new Shop(connection);
        await using (ShopContext db = shop.OpenUnobserved()) await db.CreateAsync();
        Member[] members =
            [.. Enumerable.Range(0, instances).Select(i => new Member($"n{i}", $"127.0.0.1:{Ports.Next()}"))];
        shop.Instances.AddRange(members.Select(member => shop.Build(member, members, configure)));
        await Task.WhenAll(shop.Instances.Select(host => host.StartAsync()));
        return shop;
    }

    /// <summary>Waits until no slot migrates, because a key whose slot moves can be loaded twice.</summary>
    public Task WaitForSlotsAsync() => Wait.UntilAsync(() => Instances
        .Select(host => host.Services.GetRequiredService<PinyonNode>())
        .All(node => node.Api.Health.HasFinishedJoining() && node.Statistics.Migration.SlotsMigrating == 0));

    /// <summary>Adds the cache and the database context to an instance.</summary>
    public void Register(PinyonBuilder pinyon)
    {
        pinyon.AddEntityFrameworkCore<ShopContext>().AddHybridCache(options => options.OnEvent = happened =>
            _events.AddOrUpdate(happened.Kind, 1, (_, count) => count + 1));
        pinyon.Services.AddPooledDbContextFactory<ShopContext>(UseDatabase);
        pinyon.AddEntityFrameworkCore<PricingContext>().Services.AddDbContextFactory<PricingContext>(UseDatabase);
    }

    public T Get<T>(int instance = 0)
        where T : notnull => Instances[instance].Services.GetRequiredService<T>();

    /// <summary>Returns a context from an instance's pool.</summary>
    public ShopContext Open(int instance = 0) => Get<IDbContextFactory<ShopContext>>(instance).CreateDbContext();

    /// <summary>Returns a context of which Pinyon knows nothing, like that of another program.</summary>
    public ShopContext OpenUnobserved()
    {
        var options = new DbContextOptionsBuilder<ShopContext>();
        UseDatabase(options);
        return new ShopContext(options.Options);
    }

    /// <summary>Returns the cached result of a query, which runs in its own context.</summary>
    public async Task<T> ReadAsync<T>(string key, Func<ShopContext, T> query, int instance = 0) =>
        await Get<PinyonHybridCache>(instance).GetOrCreateAsync(key, _ =>
        {
            using ShopContext db = Open(instance);
            return new ValueTask<T>(query(db));
        });

    /// <summary>Returns the cached price of a product, or -1 if the product does not exist.</summary>
    public Task<int> ReadPriceAsync(int id, int instance = 0) =>
        ReadAsync($"price:{id}", db => db.Products.Find(id)?.Cents ?? -1, instance);

    public async Task<bool> HasPriceAsync(int id) =>
        (await Get<PinyonHybridCache>().TryGetAsync<int>($"price:{id}")).Found;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Instances.Select(host => host.StopAsync(new CancellationToken(canceled: true))))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (IHost host in Instances) await ((IAsyncDisposable)host).DisposeAsync();
        if (_connection is null || MySqlServer.Owns(_connection))
        {
            await using ShopContext db = OpenUnobserved();
            await db.Database.EnsureDeletedAsync(); // This closes the pooled connections.
        }

        _folder.Delete(recursive: true);
    }

    public void UseDatabase(DbContextOptionsBuilder options)
    {
        if (_connection is null) options.UseSqlite($"Data Source={_folder.FullName}/shop.db");
        else if (MySqlServer.Owns(_connection)) MySqlServer.Use(options, _connection);
        else options.UseNpgsql(_connection);
        options.AllowManyConfigurations();
        options.ConfigureWarnings(warnings =>
            warnings.Ignore(RelationalEventId.AmbientTransactionWarning, RelationalEventId.MigrationsNotFound));
    }

    public IHost Build(Member self, Member[] members, Action<PinyonBuilder>? configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Logging.AddProvider(CreateLogProvider(Log, self.Name)).AddFilter("Microsoft", LogLevel.None);
        PinyonBuilder pinyon = builder.AddPinyon(options =>
        {
            options.Name = self.Name;
            options.MemoryBytes = 64 << 20;
            options.RequestTimeout = TimeSpan.FromSeconds(30);
            if (members.Length > 1) Array.ForEach(members, options.Members.Add);
        });
        Register(pinyon);
        configure?.Invoke(pinyon);
        return builder.Build();
    }

    /// <summary>Creates a provider that adds each message to a queue, after the name of the node.</summary>
    public static FakeLoggerProvider CreateLogProvider(ConcurrentQueue<string> lines, string node) =>
        new(FakeLogCollector.Create(
            new() { OutputFormatter = record => $"{node} {record.Message}", OutputSink = lines.Enqueue }));
}
