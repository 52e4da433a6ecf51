namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that the servers of test classes that run in parallel do not affect each other.</summary>
public sealed class PostgresServerTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_new_database_closes_the_idle_connections_to_its_own_server_only()
    {
        await using var other = new PostgresServer();
        await other.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync());
        await using ShopContext db = shop.OpenUnobserved();
        int session = await GetSessionAsync();

        await other.NewDatabaseAsync();
        (await GetSessionAsync()).ShouldBe(session);

        await postgres.NewDatabaseAsync();
        (await GetSessionAsync()).ShouldNotBe(session);

        Task<int> GetSessionAsync() => db.Database.SqlQuery<int>($"SELECT pg_backend_pid() AS \"Value\"").SingleAsync();
    }
}
