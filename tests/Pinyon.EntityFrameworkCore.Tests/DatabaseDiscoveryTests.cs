using System.Collections.Concurrent;
using System.Data.Common;
using System.Net;
using System.Reflection;
using System.Transactions;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>
/// Tests what database discovery does to an application and its database. The cluster tests have the network faults.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class DatabaseDiscoveryTests(PostgresServer postgres, MySqlServer mySql)
    : IClassFixture<PostgresServer>, IAsyncDisposable
{
    private const string CountRows = "SELECT count(*) FROM pinyon_members";
    private const string CountTables = "SELECT count(*) FROM sqlite_master WHERE name = 'pinyon_members'";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-discovery-");
    private readonly ConcurrentQueue<string> _log = [];
    private readonly FakeLogCollector _records = new();
    private readonly List<IHost> _hosts = [];

    public enum Mood
    {
        Calm,
    }

    private string File => Path.Combine(_folder.FullName, "notes.db");

    private string CopyFile => Path.Combine(_folder.FullName, "copy.db");

    [Fact]
    public async Task Instances_on_MySQL_create_the_table_share_a_cache_and_delete_their_rows()
    {
        string database = await mySql.NewDatabaseAsync();
        void UseMySql(DbContextOptionsBuilder options) => MySqlServer.Use(options, database);
        await CreateAsync(UseMySql);
        IHost[] hosts = [Build(UseMySql), Build(UseMySql)];
        await Task.WhenAll(hosts.Select(host => host.StartAsync()));
        await WaitForClusterAsync(hosts);
        (await CountNotesAsync(hosts[1])).ShouldBe(0);

        await using (NoteContext db = Get<IDbContextFactory<NoteContext>>(hosts[0]).CreateDbContext())
        {
            db.Add(new Note { Id = 1 });
            await db.SaveChangesAsync();
        }

        (await CountNotesAsync(hosts[1])).ShouldBe(1);
        await hosts[0].StopAsync();
        (await ExecuteAsync(UseMySql, CountRows)).ShouldBe(1L);
        _records.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task Instances_on_SQLite_wait_for_EnsureCreated_and_then_share_a_cache_on_loopback()
    {
        IHost[] hosts = [Build(UseSqlite), Build(UseSqlite)];
        await Task.WhenAll(hosts.Select(host => host.StartAsync()));
        Path.Exists(File).ShouldBeFalse();
        (await CheckAsync(hosts[0])).Description!.ShouldContain("The database does not exist yet.");

        await ExecuteAsync(UseSqlite, "VACUUM");
        await Wait.UntilAsync(() => _log.Any(line => line.Contains("has not created its own tables")));
        (await CreateAsync(UseSqlite)).ShouldBeTrue();
        await WaitForClusterAsync(hosts);

        Get<PinyonNode>(hosts[0]).Members.ShouldAllBe(member => member.Address.Host == "127.0.0.1");
        await Get<HybridCache>(hosts[0]).SetAsync("k", "shared");
        await hosts[0].StopAsync();
        (await Get<PinyonHybridCache>(hosts[1]).TryGetAsync<string>("k")).Value.ShouldBe("shared");
        (await ExecuteAsync(UseSqlite, CountRows)).ShouldBe(1L);
        _records.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task A_tool_that_commits_without_starting_its_host_invalidates_the_cluster_and_leaves_no_row()
    {
        await CreateAsync(UseSqlite);
        IHost running = Build(UseSqlite);
        await running.StartAsync();
        await WaitForClusterAsync(running);
        (await CountNotesAsync(running)).ShouldBe(0);

        IHost tool = Build(UseSqlite);
        await using (NoteContext db = Get<IDbContextFactory<NoteContext>>(tool).CreateDbContext())
        {
            db.Add(new Note());
            await db.SaveChangesAsync();
        }

        await ((IAsyncDisposable)tool).DisposeAsync();
        _hosts.Remove(tool);

        (await CountNotesAsync(running)).ShouldBe(1);
        (await ExecuteAsync(UseSqlite, CountRows)).ShouldBe(1L);
    }

    [Fact]
    public async Task A_row_that_vanishes_is_inserted_again_and_its_members_stay_trusted()
    {
        await CreateAsync(UseSqlite);
        IHost[] hosts = [Build(UseSqlite), Build(UseSqlite)];
        await Task.WhenAll(hosts.Select(host => host.StartAsync()));
        await WaitForClusterAsync(hosts);

        await ExecuteAsync(UseSqlite, "DROP TABLE pinyon_members");

        await Wait.UntilAsync(async () =>
        {
            hosts.ShouldAllBe(host => Get<PinyonNode>(host).Members.Length == 2);
            return await ExecuteAsync(UseSqlite, CountTables) is 1L && await ExecuteAsync(UseSqlite, CountRows) is 2L;
        });
    }

    [Fact]
    public async Task An_instance_founds_no_cluster_while_the_table_has_more_rows_than_it_reads()
    {
        await CreateAsync(UseSqlite);
        IHost first = Build(UseSqlite);
        await first.StartAsync();
        await WaitForClusterAsync(first);
        await ExecuteAsync(UseSqlite, """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
            INSERT INTO pinyon_members SELECT i, cluster_name, i, '?', NULL, 0 FROM n, pinyon_members
            """);
        await first.StopAsync();
        IHost second = Build(UseSqlite);

        await second.StartAsync();

        (await CheckAsync(second)).Description!.ShouldContain("has more rows than this node reads");
    }

    [Fact]
    public async Task Only_the_connection_settings_of_the_application_are_used()
    {
        string database = await postgres.NewDatabaseAsync();
        var observer = new Observer();
        void UseNpgsql(DbContextOptionsBuilder options) => options
            .UseNpgsql($"{database};Password=", npgsql => npgsql.MapEnum<Mood>("mood", "types"))
            .AddInterceptors(new PasswordSupplier(), observer);
        await CreateAsync(options => options.UseNpgsql(database));
        IHost host = Build(UseNpgsql, discover: pinyon => pinyon.UseDatabaseDiscovery<NoteContext>("Nodes", "cache"));

        await host.StartAsync();

        await WaitForClusterAsync(host);
        observer.Commands.ShouldBe(0);
        (await ExecuteAsync(UseNpgsql, """SELECT count(*) FROM cache."Nodes" """)).ShouldBe(1L);
        (await ExecuteAsync(UseNpgsql, "SELECT count(*) FROM pg_enum")).ShouldBe(0L);
        (await ExecuteAsync(UseNpgsql, "SELECT count(*) FROM pg_namespace WHERE nspname = 'types'")).ShouldBe(0L);
    }

    [Fact]
    public async Task Polls_hold_neither_the_only_connection_of_a_data_source_nor_an_ambient_transaction()
    {
        string database = await postgres.NewDatabaseAsync();
        await CreateAsync(options => options.UseNpgsql(database));
        await using var source = NpgsqlDataSource.Create($"{database};Maximum Pool Size=1");
        IHost host = Build(options => options.UseNpgsql(), pinyon => pinyon.Services.AddSingleton(source));

        using (new TransactionScope(TransactionScopeAsyncFlowOption.Enabled)) await host.StartAsync();

        await WaitForClusterAsync(host);
        (await CountNotesAsync(host)).ShouldBe(0);
        (await ExecuteAsync(options => options.UseNpgsql(database), CountRows)).ShouldBe(1L);
        await host.StopAsync();
    }

    [Fact]
    public async Task Discovery_invalidates_nothing_under_a_listener_that_follows_all_tables()
    {
        string database = await postgres.NewDatabaseAsync();
        void UseNpgsql(DbContextOptionsBuilder options) => options.UseNpgsql(database);
        await CreateAsync(UseNpgsql);
        await ExecuteAsync(UseNpgsql, "CREATE PUBLICATION pinyon FOR ALL TABLES");
        IHost host = Build(UseNpgsql, pinyon => pinyon.AddPostgreSqlListener<NoteContext>());
        await host.StartAsync();
        await WaitForClusterAsync(host);
        int loads = 0;
        await ReadAsync();

        for (int i = 0; i < 2; i++)
        {
            object? version = await ExecuteAsync(UseNpgsql, "SELECT version FROM pinyon_members");
            await Wait.UntilAsync(async () =>
                !Equals(version, await ExecuteAsync(UseNpgsql, "SELECT version FROM pinyon_members")));
        }

        await ReadAsync();
        loads.ShouldBe(1);

        // Raw SQL depends on every table.
        ValueTask<int> ReadAsync() => Get<HybridCache>(host).GetOrCreateAsync("raw", async token =>
        {
            loads++;
            await using NoteContext db = Get<IDbContextFactory<NoteContext>>(host).CreateDbContext();
            return (await db.Database.SqlQuery<int>($"SELECT 1").ToListAsync(token))[0];
        });
    }

    [Fact]
    public async Task A_context_whose_interceptor_uses_the_cache_fails_the_start_with_advice()
    {
        await CreateAsync(UseSqlite);
        IHost host = Build(_ => { }, pinyon => pinyon.Services.ConfigureDbContext<NoteContext>(
            (services, options) => UseSqlite(options.AddInterceptors(new Observer(services.GetService<HybridCache>()))),
            ServiceLifetime.Singleton));

        Exception error = await Assert.ThrowsAnyAsync<InvalidOperationException>(() => host.StartAsync());

        error.Message.ShouldMatch("depends on the cache.* Register an empty context");
    }

    [Fact]
    public async Task A_row_does_not_admit_an_instance_with_another_peer_secret()
    {
        await CreateAsync(UseSqlite);
        IHost[] hosts = [.. "001".Select(digit =>
            Build(UseSqlite, pinyon => pinyon.Configure(options => options.PeerSecret = new string(digit, 32))))];
        await Task.WhenAll(hosts[0].StartAsync(), hosts[1].StartAsync());
        await WaitForClusterAsync(hosts[..2]);

        await hosts[2].StartAsync();

        (await CheckAsync(hosts[2])).Status.ShouldBe(HealthStatus.Unhealthy);
    }

    [Fact]
    public async Task An_instance_with_the_secret_and_a_restored_copy_forms_its_own_cluster_but_a_client_connects()
    {
        await CreateAsync(UseSqlite);
        IHost production = Build(UseSqlite, UseSecret);
        await production.StartAsync();
        await WaitForClusterAsync(production);
        await Get<HybridCache>(production).SetAsync("k", "production");
        await ExecuteAsync(UseSqlite, $"VACUUM INTO '{CopyFile}'");
        IHost staging = Build(UseCopy, UseSecret);

        await staging.StartAsync();

        Get<PinyonNode>(production).Members.Length.ShouldBe(1);
        await ExecuteAsync(UseCopy, $"DELETE FROM pinyon_members WHERE address = '{GetOnlyAddress(production)}'");
        await WaitForClusterAsync(staging);
        await Get<HybridCache>(staging).SetAsync("k", "staging");
        IHost client = Build(UseCopy, pinyon => UseSecret(pinyon.Configure(options =>
        {
            options.ClusterName = Assembly.GetEntryAssembly()!.GetName().Name!;
            options.PeerEndpoint = null;
            options.Servers = $"{GetOnlyAddress(production)}";
        })));
        await client.StartAsync();
        await Wait.UntilAsync(async () => (await CheckAsync(client)).Status is HealthStatus.Healthy);
        (await Get<PinyonHybridCache>(client).TryGetAsync<string>("k")).Value.ShouldBe("production");
        await WaitForClusterAsync(production);
    }

    [Theory]
    [InlineData("NULL")]
    [InlineData("hex(zeroblob(32))")]
    public async Task An_instance_with_the_secret_must_prove_the_fingerprint_of_its_row(string fingerprint)
    {
        await CreateAsync(UseSqlite);
        IHost first = Build(UseSqlite, UseSecret);
        await first.StartAsync();
        await WaitForClusterAsync(first);
        await ExecuteAsync(UseSqlite, $"""
            CREATE TRIGGER inserted AFTER INSERT ON pinyon_members
            BEGIN UPDATE pinyon_members SET version = version WHERE id = NEW.id; END;
            CREATE TRIGGER updated AFTER UPDATE ON pinyon_members WHEN NEW.address <> '{GetOnlyAddress(first)}'
            BEGIN UPDATE pinyon_members SET fingerprint = {fingerprint} WHERE id = NEW.id; END
            """);
        IHost second = Build(UseSqlite, UseSecret);

        await second.StartAsync();

        Get<PinyonNode>(first).Members.Length.ShouldBe(1);
    }

    [Fact]
    public async Task An_instance_whose_secret_file_was_rotated_admits_a_newcomer()
    {
        string secrets = Path.Combine(_folder.FullName, "secret");
        await System.IO.File.WriteAllLinesAsync(secrets, [new('0', 32)]);
        await CreateAsync(UseSqlite);
        IHost first = Build(UseSqlite, pinyon => pinyon.Configure(options => options.PeerSecretFile = secrets));
        await first.StartAsync();
        await WaitForClusterAsync(first);

        await System.IO.File.WriteAllLinesAsync(secrets, [new('1', 32), new('0', 32)]);
        IHost second = Build(UseSqlite, pinyon => pinyon.Configure(options => options.PeerSecret = new('1', 32)));
        await second.StartAsync();

        await WaitForClusterAsync(first, second);
    }

    [Theory]
    [InlineData("shares one DbConnection")]
    [InlineData("has no connection string outside a request")]
    [InlineData("cannot be created outside a request")]
    public async Task A_context_without_a_connection_of_its_own_fails_the_start(string reason)
    {
        await using var shared = new SqliteConnection($"Data Source={File}");
        IHost host = Build(options => _ = reason.Split(' ')[0] switch
        {
            "shares" => options.UseSqlite(shared),
            "has" => options.UseSqlite(),
            _ => throw new InvalidOperationException("There is no tenant."),
        });

        Exception error = await Assert.ThrowsAnyAsync<InvalidOperationException>(() => host.StartAsync());

        error.Message.ShouldMatch($"^Pinyon cannot start: NoteContext {reason}.* Register an empty context");
    }

    [Theory]
    [InlineData("the environment is Development")]
    [InlineData("an EF Core tool runs")]
    [InlineData("the program is")]
    [InlineData("the context is not relational")]
    [InlineData("Servers, JoinLocal or another kind")]
    public async Task Discovery_does_nothing_but_log_its_reason_if(string reason)
    {
        await CreateAsync(UseSqlite);
        EF.IsDesignTime = reason.Contains("tool");
        IHost host = Build(
            reason.Contains("relational") ? options => options.UseInMemoryDatabase("notes") : UseSqlite,
            pinyon => pinyon.Configure(options =>
            {
                // Without a secret, only database discovery could use this endpoint.
                if (reason.Contains("JoinLocal")) options.JoinLocal = false;
                else options.PeerEndpoint = IPEndPoint.Parse("192.0.2.1:7946");
            }),
            settings: new()
            {
                EnvironmentName = reason.Contains("Development") ? Environments.Development : null,
                ApplicationName = reason.Contains("program") || reason.Contains("Development") ? "Tested" : null,
            });

        await host.StartAsync();

        (await CheckAsync(host)).Status.ShouldBe(HealthStatus.Healthy);
        _log.Count(line => line.Contains($"UseDatabaseDiscovery has no effect, because {reason}")).ShouldBe(1);
        (await ExecuteAsync(UseSqlite, CountTables)).ShouldBe(0L);
    }

    public async ValueTask DisposeAsync()
    {
        EF.IsDesignTime = false;
        TestContext.Current.TestOutputHelper!.WriteLine(string.Join('\n', _log));
        await Task.WhenAll(_hosts.Select(host => host.StopAsync(new CancellationToken(canceled: true))))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (IHost host in _hosts) await ((IAsyncDisposable)host).DisposeAsync();
        _folder.Delete(recursive: true);
    }

    private static T Get<T>(IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();

    private static void UseSecret(PinyonBuilder pinyon) =>
        pinyon.Configure(options => options.PeerSecret = new string('7', 32));

    private static HostPort GetOnlyAddress(IHost host) => Get<PinyonNode>(host).Members.Single().Address;

    private static async Task<HealthReportEntry> CheckAsync(IHost host) =>
        (await Get<HealthCheckService>(host).CheckHealthAsync()).Entries["pinyon"];

    private static async Task WaitForClusterAsync(params IHost[] hosts)
    {
        foreach (IHost host in hosts)
        {
            await Wait.UntilAsync(async () => Get<PinyonNode>(host).Members.Length == hosts.Length
                && (await Get<HealthCheckService>(host).CheckHealthAsync()).Status is HealthStatus.Healthy);
        }
    }

    private static ValueTask<int> CountNotesAsync(IHost host) =>
        Get<HybridCache>(host).GetOrCreateAsync("notes", async token =>
        {
            await using NoteContext db = Get<IDbContextFactory<NoteContext>>(host).CreateDbContext();
            return await db.Set<Note>().CountAsync(token);
        });

    private static NoteContext Open(Action<DbContextOptionsBuilder> useDatabase)
    {
        var options = new DbContextOptionsBuilder<NoteContext>();
        useDatabase(options.AllowManyConfigurations());
        return new NoteContext(options.Options);
    }

    private static async Task<bool> CreateAsync(Action<DbContextOptionsBuilder> useDatabase)
    {
        await using NoteContext db = Open(useDatabase);
        return await db.Database.EnsureCreatedAsync();
    }

    private static async Task<object?> ExecuteAsync(Action<DbContextOptionsBuilder> useDatabase, string sql)
    {
        await using NoteContext db = Open(useDatabase);
        await db.Database.OpenConnectionAsync();
        await using DbCommand command = db.Database.GetDbConnection().CreateCommand();
        command.CommandText = sql;
        return await command.ExecuteScalarAsync();
    }

    private void UseSqlite(DbContextOptionsBuilder options) => options.UseSqlite($"Data Source={File};Pooling=false");

    private void UseCopy(DbContextOptionsBuilder options) => options.UseSqlite($"Data Source={CopyFile};Pooling=false");

    private IHost Build(
        Action<DbContextOptionsBuilder> useDatabase,
        Action<PinyonBuilder>? configure = null,
        Action<PinyonBuilder>? discover = null,
        HostApplicationBuilderSettings? settings = null)
    {
        settings ??= new();
        settings.ApplicationName ??= Assembly.GetEntryAssembly()!.GetName().Name;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings);
        builder.Logging.AddProvider(Shop.CreateLogProvider(_log, $"n{_hosts.Count}"));
        builder.Logging.AddProvider(new FakeLoggerProvider(_records));
        builder.Logging.AddFilter("Microsoft", LogLevel.None);
        builder.Services.AddDbContextFactory<NoteContext>(options => useDatabase(options.AllowManyConfigurations()));
        PinyonBuilder pinyon = builder.AddPinyon(options =>
        {
            options.MemoryBytes = 64 << 20;
            options.RequestTimeout = TimeSpan.FromSeconds(30);
            options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, Ports.Next());
        });
        pinyon.AddHybridCache().AddEntityFrameworkCore<NoteContext>().AddHealthCheck();
        (discover ?? (each => each.UseDatabaseDiscovery<NoteContext>()))(pinyon);
        configure?.Invoke(pinyon);
        _hosts.Add(builder.Build());
        return _hosts[^1];
    }

    public sealed class Note
    {
        public int Id { get; set; }
    }

    public sealed class NoteContext(DbContextOptions<NoteContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Note>();
    }

    private sealed class PasswordSupplier : DbConnectionInterceptor
    {
        public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default)
        {
            connection.ConnectionString += $";Password={TestDatabase.Password}";
            return new(result);
        }
    }

    private sealed class Observer(HybridCache? cache = null) : DbCommandInterceptor
    {
        public HybridCache? Cache => cache;

        public int Commands { get; private set; }

        public override DbCommand CommandCreated(CommandEndEventData eventData, DbCommand result)
        {
            Commands++;
            return result;
        }
    }
}
