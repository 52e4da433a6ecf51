namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a group's default limit of loads suits a database with default settings.</summary>
public sealed class LoaderConnectionTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_batch_of_500_cold_keys_needs_few_of_the_100_connections_of_PostgreSQL()
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection, configure: pinyon =>
        {
            pinyon.Services.AddDbContext<CatalogContext>(
                options => options.UseNpgsql(connection).AllowManyConfigurations());
            pinyon.AddEntityFrameworkCore<CatalogContext>()
                .AddGroup("products", (int id, CatalogContext db, CancellationToken token) =>
                    db.Products.AsNoTracking().FirstOrDefaultAsync(product => product.Id == id, token));
        });
        await using ShopContext db = shop.OpenUnobserved();
        db.AddRange(Enumerable.Range(4, 497).Select(id => new Product { Id = id, CategoryId = 1 }));
        await db.SaveChangesAsync();
        (await QueryAsync($"SELECT current_setting('max_connections')::int")).ShouldBe(100);
        int[] ids = [.. Enumerable.Range(1, 500)];

        var results = await shop.Get<ITypedGroup<int, CatalogProduct>>().GetManyAsync(ids);

        results.Select(result => result.Error?.Message).OfType<string>().Distinct().ShouldBeEmpty();
        results.Select(result => result.Value!.Id).ShouldBe(ids);

        // The pool keeps the connections that 16 loads have opened. This test and accounting have a few more.
        (await QueryAsync($"SELECT numbackends FROM pg_stat_database WHERE datname = current_database()"))
            .ShouldBeLessThanOrEqualTo(20);

        async Task<int> QueryAsync(FormattableString sql) => (await db.Database.SqlQuery<int>(sql).ToListAsync())[0];
    }

    private sealed record CatalogProduct(int Id, int Cents);

    private sealed class CatalogContext(DbContextOptions<CatalogContext> options) : DbContext(options)
    {
        public DbSet<CatalogProduct> Products => Set<CatalogProduct>();
    }
}
