using System.Collections.Concurrent;
using System.Data.Common;
using System.Diagnostics;
using System.Security.Cryptography.X509Certificates;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the connections that Pinyon opens itself, for accounting, the listener and discovery.</summary>
[Collection(typeof(RunsAlone))]
public sealed class SideConnectionTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private enum Mood
    {
        Good,
    }

    [Theory]
    [InlineData("MapEnum")]
    [InlineData("data source")]
    [InlineData("asynchronous password")]
    [InlineData("periodic password")]
    [InlineData("interceptor")]
    [InlineData("root certificate")]
    [InlineData("TLS callback")]
    [InlineData("several hosts")]
    public async Task Accounting_and_the_listener_log_in_as_the_context_does(string how)
    {
        string connection = await postgres.NewDatabaseAsync();
        string anonymous = new NpgsqlConnectionStringBuilder(connection) { Password = null }.ConnectionString;
        using X509Certificate2 certificate = await GetCertificateAsync(postgres.Connection);
        await using NpgsqlDataSource source = CreateSource(how, connection, anonymous, certificate);
        await using Shop shop = await Shop.StartAsync(connection, configure: pinyon =>
            pinyon.AddPostgreSqlListener<ShopContext>().Services.ConfigureDbContext<ShopContext>(options =>
                _ = how switch
                {
                    "MapEnum" => options.UseNpgsql(npgsql => npgsql.MapEnum<Mood>("mood")),
                    "interceptor" => options.UseNpgsql(anonymous).AddInterceptors(new LoginInterceptor(connection)),
                    _ => options.UseNpgsql(source),
                }));
        await ExecuteAsync(connection, "CREATE PUBLICATION pinyon FOR ALL TABLES");

        await using ShopContext db = shop.Open();
        await shop.Get<PinyonHybridCache>().GetOrCreateAsync("count", async token => await db.Labels.CountAsync(token));
        await Wait.UntilAsync(() => shop.Log.Any(line => line.Contains("now follows") || line.Contains("failed")));

        shop.Log.ShouldAllBe(line => !line.Contains("failed"));
        await db.Database.OpenConnectionAsync();
        DatabaseMonitor monitor = shop.Get<TableAccountant>().Use(db.Database.GetDbConnection())!;
        await Wait.UntilAsync(() => monitor.Positions is not null || monitor.Link.Problem is not null);
        monitor.Link.Problem.ShouldBeNull();
    }

    [Fact]
    public async Task Accounting_asks_for_the_password_again_when_it_reconnects()
    {
        string connection = await postgres.NewDatabaseAsync();
        string role = $"{new NpgsqlConnectionStringBuilder(connection).Database}_user";
        string password = "first";
        await ExecuteAsync($"{connection};Database=postgres", $"CREATE ROLE {role} LOGIN PASSWORD '{password}'");
        var builder = new NpgsqlDataSourceBuilder($"{connection};Username={role};Password=");
        builder.UsePasswordProvider(_ => throw new NotSupportedException(), (_, _) => new(password));
        await using NpgsqlDataSource source = builder.Build();
        await using Shop shop = await Shop.StartAsync(connection, configure: pinyon =>
            pinyon.Services.ConfigureDbContext<ShopContext>(options => options.UseNpgsql(source)));

        // Without a demand, each reading logs in anew, and could do so while the two passwords differ.
        shop.GetMonitor().Demand();
        await shop.ReadCountersAsync();

        await ExecuteAsync(connection, $"ALTER ROLE {role} PASSWORD 'second'");
        password = "second";
        await using var admin = new NpgsqlConnection($"{connection};Pooling=false");
        IEnumerable<bool> terminated = await admin.QueryAsync<bool>($"""
            SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity
            WHERE usename = '{role}' AND application_name = 'pinyon-counters'
            """);
        terminated.ShouldContain(true);

        await shop.ReadCountersAsync();
    }

    [Fact]
    public async Task Background_work_records_no_trace_even_if_everything_is_sampled()
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection, configure: pinyon =>
            pinyon.AddPostgreSqlListener<ShopContext>().UseDatabaseDiscovery<ShopContext>());
        await ExecuteAsync(connection, """CREATE PUBLICATION pinyon FOR TABLE "Products" """);
        await Wait.UntilAsync(() => shop.Log.Any(line => line.Contains("ADD TABLE")));
        DatabaseMonitor monitor = shop.GetMonitor();
        var observer = new NpgsqlDataSourceBuilder(connection).ConfigureTracing(
            tracing => tracing.ConfigureCommandFilter(_ => false).EnablePhysicalOpenTracing(false));
        await using NpgsqlDataSource untraced = observer.Build();
        await using NpgsqlConnection other = await untraced.OpenConnectionAsync();
        ConcurrentQueue<string> recorded = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "Npgsql" or "Pinyon",
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = activity =>
            {
                object? sql = activity.GetTagItem("db.query.text");
                if (activity.Recorded) recorded.Enqueue($"{activity.DisplayName} {sql}");
            },
        };
        ActivitySource.AddActivityListener(listener);

        // Wait for a renewal of discovery, and for two of the listener's checks, which run once a second.
        long version = await GetVersionAsync();
        long sharedAt = shop.Get<TableAccountant>().Host!.Now;
        await Wait.UntilAsync(async () =>
        {
            monitor.Demand();
            return await GetVersionAsync() > version && monitor.SharedAt > sharedAt + 2000;
        });

        recorded.ShouldBeEmpty();
        await shop.ReadPriceAsync(1);
        recorded.ShouldContain(span => span.Contains("Products"));

        Task<long> GetVersionAsync() => other.ExecuteScalarAsync<long>("SELECT max(version) FROM pinyon_members");
    }

    private static NpgsqlDataSource CreateSource(
        string how, string connection, string anonymous, X509Certificate2 certificate) => (how switch
        {
            "asynchronous password" or "several hosts" => new NpgsqlDataSourceBuilder(how is "several hosts"
                    ? $"{anonymous};Host=127.0.0.1,localhost;Target Session Attributes=primary"
                    : anonymous)
                .UsePasswordProvider(_ => throw new NotSupportedException(), (_, _) => new(TestDatabase.Password)),
            "periodic password" => new NpgsqlDataSourceBuilder(anonymous).UsePeriodicPasswordProvider(
                (_, _) => new(TestDatabase.Password), TimeSpan.FromHours(1), TimeSpan.FromSeconds(1)),
            "root certificate" =>
                new NpgsqlDataSourceBuilder($"{connection};SslMode=VerifyCA").UseRootCertificate(certificate),
            "TLS callback" => new NpgsqlDataSourceBuilder($"{connection};SslMode=VerifyCA")
                .UseSslClientAuthenticationOptionsCallback(tls => tls.CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    CustomTrustStore = { certificate },
                    RevocationMode = X509RevocationMode.NoCheck,
                }),
            _ => new NpgsqlDataSourceBuilder(connection),
        }).Build();

    private static async Task<X509Certificate2> GetCertificateAsync(string connection)
    {
        await using var admin = new NpgsqlConnection($"{connection};Pooling=false");
        return X509Certificate2.CreateFromPem(
            await admin.ExecuteScalarAsync<string>("SELECT pg_read_file(current_setting('ssl_cert_file'))"));
    }

    private sealed class LoginInterceptor(string connectionString) : DbConnectionInterceptor
    {
        public override InterceptionResult ConnectionOpening(
            DbConnection connection, ConnectionEventData eventData, InterceptionResult result)
        {
            connection.ConnectionString = connectionString;
            return result;
        }

        public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default) => new(ConnectionOpening(connection, eventData, result));
    }
}
