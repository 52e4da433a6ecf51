using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using MySqlConnector;
using Npgsql;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests factories whose data changes in ways that no registered relational context shows.</summary>
public sealed class UnobservedDataTests(Databases databases) : IClassFixture<Databases>
{
    private const string PriceQuery = """SELECT "Cents" FROM "Products" WHERE "Id" = 1""";

    [Theory]
    [InlineData(DatabaseKind.PostgreSql, "Dapper")]
    [InlineData(DatabaseKind.PostgreSql, "ADO.NET")]
    [InlineData(DatabaseKind.PostgreSql, "new context")]
    [InlineData(DatabaseKind.MySql, "Dapper")]
    [InlineData(DatabaseKind.MySql, "ADO.NET")]
    public async Task A_command_that_no_registered_context_sent_depends_on_every_table_and_warns_once(
        DatabaseKind kind, string how)
    {
        string database = (await databases.NewAsync(kind))!;
        await using Shop shop = await Shop.StartAsync(database);
        await using ShopContext writer = shop.Open();
        foreach (int cents in new[] { 7, 8 })
        {
            await writer.Products.Where(p => p.Id == 1).ExecuteUpdateAsync(set => set.SetProperty(p => p.Cents, cents));
            (await ReadAsync(), await ReadAsync()).ShouldBe((cents, cents));
        }

        shop.Loads.ShouldBe(2);
        shop.Log.Count(line => line.Contains("Dapper")).ShouldBe(1);

        ValueTask<int> ReadAsync() => shop.Get<PinyonHybridCache>().GetOrCreateAsync("price", async token =>
        {
            await using ShopContext db = shop.Open();
            await db.Labels.CountAsync(token);
            if (how is "Dapper") return await db.Database.GetDbConnection().QuerySingleAsync<int>(PriceQuery);

            await using ShopContext other = shop.OpenUnobserved();
            if (how is "new context") return other.Products.Find(1)!.Cents;

            await using DbDataSource source =
                kind is DatabaseKind.MySql ? new MySqlDataSource(database) : NpgsqlDataSource.Create(database);
            await using DbCommand command = source.CreateCommand(PriceQuery);
            return (int)command.ExecuteScalar()!;
        });
    }

    [Fact]
    public async Task A_query_that_the_application_executes_itself_depends_on_its_tables()
    {
        await using Shop shop = await Shop.StartAsync();
        await shop.ReadAsync("price:1", db =>
        {
            db.Database.OpenConnection();
            using DbCommand command = db.Products.Select(product => product.Cents).CreateDbCommand();
            return (int)(long)command.ExecuteScalar()!;
        });
        await using ShopContext writer = shop.Open();

        await writer.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Fact]
    public async Task A_Dapper_query_in_the_transaction_of_a_context_is_not_cached()
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(DatabaseKind.PostgreSql));
        await using ShopContext db = shop.Open();
        await using (await db.Database.BeginTransactionAsync())
        {
            await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
            DbConnection connection = db.Database.GetDbConnection();
            DbTransaction transaction = db.Database.CurrentTransaction!.GetDbTransaction();
            (await shop.ReadAsync("price:1", _ => connection.QuerySingle<int>(PriceQuery, null, transaction)))
                .ShouldBe(7);
            (await shop.HasPriceAsync(1)).ShouldBeFalse();
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
    }

    [Theory]
    [InlineData(DatabaseKind.Sqlite, "LINQ", true)]
    [InlineData(DatabaseKind.MySql, "LINQ", true)]
    [InlineData(DatabaseKind.MySql, "MySqlConnector", true)]
    [InlineData(DatabaseKind.PostgreSql, "LINQ", true)]
    [InlineData(DatabaseKind.PostgreSql, "raw", true)]
    [InlineData(DatabaseKind.PostgreSql, "Dapper", true)]
    [InlineData(DatabaseKind.PostgreSql, "ignored", false)]
    [InlineData(DatabaseKind.PostgreSql, "parameter", false)]
    public async Task An_entry_that_reads_the_clock_of_the_database_lives_five_seconds(
        DatabaseKind kind, string how, bool isShort)
    {
        const string sql = """SELECT CAST(count(*) AS int) FROM "Offers" WHERE "SaleEnds" > CURRENT_TIMESTAMP""";
        string? database = await databases.NewAsync(kind);
        await using Shop shop = await Shop.StartAsync(database);
        await using MySqlConnection? traced = how is "MySqlConnector" ? new(database) : null;
        await using ShopContext db = shop.Open();
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        DateTime parameter = DateTime.UnixEpoch;

        await cache.GetOrCreateAsync("page", _ => ReadSalesAsync());

        KeyExplanation page = await shop.Get<PinyonNode>().GetGroup("hybrid").ExplainAsync("page");
        (page.TimeToLive > TimeSpan.FromSeconds(5)).ShouldBe(!isShort);

        ValueTask<int> ReadSalesAsync() => cache.GetOrCreateAsync("sales", (entry, _) =>
        {
            entry.IgnoreDependencies = how is "ignored";
#pragma warning disable RS0030 // The database evaluates the clock.
            return new ValueTask<int>(how switch
            {
                "raw" => db.Database.SqlQueryRaw<int>(sql).AsEnumerable().Single(),
                "Dapper" => db.Database.GetDbConnection().QuerySingle<int>(sql),
                "MySqlConnector" => traced!.QuerySingle<int>(sql.Replace("AS int", "AS signed")),
                "parameter" => db.Offers.Count(offer => offer.SaleEnds > parameter),
                _ => db.Offers.Count(offer => offer.SaleEnds > DateTime.UtcNow),
            });
#pragma warning restore RS0030
        });
    }

    [Fact]
    public async Task An_application_whose_test_uses_the_in_memory_provider_runs_its_queries_uncached()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddDbContext<PricingContext>(db => db.AllowManyConfigurations().UseNpgsql("Host=production"));
        builder.AddPinyon().AddHybridCache().AddPostgreSqlListener<PricingContext>();
        builder.Services.Remove(builder.Services.Single(
            service => service.ServiceType == typeof(IDbContextOptionsConfiguration<PricingContext>)));
        builder.Services.AddDbContext<PricingContext>(db => db.AllowManyConfigurations().UseInMemoryDatabase("prices"));
        using IHost host = builder.Build();
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<PinyonHybridCache>();

        for (int count = 1; count <= 2; count++)
        {
            using IServiceScope scope = host.Services.CreateScope();
            var db = scope.ServiceProvider.GetRequiredService<PricingContext>();
            db.Add(new PriceRow());
            using (db.Database.ChangesOnly(typeof(PriceRow))) await db.SaveChangesAsync();
            (await cache.GetOrCreateAsync("count", async token => await db.Offers.CountAsync(token))).ShouldBe(count);
            (await cache.GetOrCreateAsync("first", _ => new ValueTask<int>(count))).ShouldBe(1);
        }

        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync())
            .Status.ShouldBe(HealthStatus.Healthy);
        await host.StopAsync();
    }
}
