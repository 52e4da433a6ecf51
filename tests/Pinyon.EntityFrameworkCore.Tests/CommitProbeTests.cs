using Dapper;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the saves that the statement which Pinyon appends on PostgreSQL could break.</summary>
public sealed class CommitProbeTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_stored_procedure_can_have_an_output_parameter()
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection, configure: pinyon => pinyon
            .AddEntityFrameworkCore<ProcedureContext>().Services.AddDbContextFactory<ProcedureContext>(
                options => options.UseNpgsql(connection).AllowManyConfigurations()));
        await ExecuteAsync(connection, """
            CREATE PROCEDURE reprice(id int, cents int, OUT "RowsAffected" int) LANGUAGE sql
                AS 'UPDATE "Products" SET "Cents" = cents WHERE "Id" = id RETURNING 1'
            """);
        await shop.ReadCountersAsync();
        await shop.ReadPriceAsync(1);
        await using ProcedureContext db = shop.Get<IDbContextFactory<ProcedureContext>>().CreateDbContext();
        db.Attach(new Price { Id = 1 }).Entity.Cents = 7;

        await db.SaveChangesAsync(); // EF Core throws unless it reads 1 from the output parameter.

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Theory]
    [InlineData("REVOKE SELECT ON pg_class FROM PUBLIC")]
    [InlineData("REVOKE ALL ON FUNCTION string_agg(text, text) FROM PUBLIC")]
    [InlineData("CREATE CAST (bigint AS text) WITH INOUT AS IMPLICIT")]
    public async Task A_save_with_a_trigger_works_in_a_database_with_other_rights_or_casts(string setup)
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection);
        string role = $"{new NpgsqlConnectionStringBuilder(connection).Database}_user";
        await ExecuteAsync(connection, $"""
            CREATE ROLE {role}; GRANT ALL ON "Products" TO {role};
            CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
            CREATE TRIGGER nothing AFTER UPDATE ON "Products" EXECUTE FUNCTION nothing();
            {setup}
            """);
        DatabaseMonitor monitor = shop.GetMonitor();
        await Wait.UntilAsync(() => monitor.Positions is not null || monitor.Link.Problem is not null);
        await using ShopContext db = shop.Open();
        await db.Database.OpenConnectionAsync();
        await db.Database.GetDbConnection().ExecuteAsync($"SET ROLE {role}");

        db.Attach(new Product { Id = 1 }).Entity.Cents = 7;

        (await db.SaveChangesAsync()).ShouldBe(1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_the_first_write_fails_after_the_server_has_lost_a_function(bool saves)
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection);
        await shop.ReadCountersAsync();
        await ExecuteAsync(connection, "ALTER FUNCTION pg_stat_get_xact_tuples_inserted RENAME TO hidden");
        await Record.ExceptionAsync(() => WriteAsync(cents: 6));

        (await WriteAsync(cents: 7)).ShouldBe(1);

        (await shop.ReadPriceAsync(1)).ShouldBe(7);

        async Task<int> WriteAsync(int cents)
        {
            await using ShopContext db = shop.Open();
            db.Attach(new Product { Id = 1 }).Entity.Cents = cents;
            return saves
                ? await db.SaveChangesAsync()
                : await db.Products.Where(row => row.Id == 1)
                    .ExecuteUpdateAsync(row => row.SetProperty(product => product.Cents, cents));
        }
    }

    [Theory]
    [InlineData("""ALTER TABLE "Products" RENAME "Cents" TO renamed""")]
    [InlineData("""
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
        CREATE TRIGGER refuse BEFORE UPDATE ON "Products" EXECUTE FUNCTION refuse()
        """)]
    public async Task An_error_of_the_write_itself_does_not_stop_the_probes_of_other_writes(string setup)
    {
        string connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(connection);
        await shop.ReadCountersAsync();
        ProbeFunctions? functions = shop.GetMonitor().Functions;
        await ExecuteAsync(connection, setup);
        await using ShopContext db = shop.Open();
        db.Attach(new Product { Id = 1 }).Entity.Cents = 7;

        await Should.ThrowAsync<DbUpdateException>(() => db.SaveChangesAsync());

        shop.GetMonitor().Functions.ShouldNotBeNull().ShouldBeSameAs(functions);
    }

    private sealed class ProcedureContext(DbContextOptions<ProcedureContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Price>().ToTable("Products").UpdateUsingStoredProcedure("reprice", call => call
                .HasOriginalValueParameter(price => price.Id)
                .HasParameter(price => price.Cents)
                .HasRowsAffectedParameter());
    }

    private sealed class Price
    {
        public int Id { get; set; }

        public int Cents { get; set; }
    }
}
