using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;
using MySqlConnector;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests Dapper on a context's connection, if its driver is that of SQLite or MySql.Data.</summary>
public sealed class UntracedConnectionTests(Databases databases) : IClassFixture<Databases>
{
    [Theory]
    [InlineData(DatabaseKind.Sqlite)]
    [InlineData(DatabaseKind.MySql)]
    public async Task A_save_reaches_what_Dapper_has_read_on_the_connection_of_a_context(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        (await ReadAsync(), await ReadAsync(), shop.Loads).ShouldBe((0, 0, 1));
        await using ShopContext db = shop.Open();

        Workload.Changes["update by key"](db, 1, 7);

        (await ReadAsync()).ShouldBe(7);

        Task<int> ReadAsync() => shop.ReadAsync("cents", ReadCents);
    }

    [Theory]
    [InlineData(DatabaseKind.Sqlite)]
    [InlineData(DatabaseKind.MySql)]
    public async Task An_earlier_connection_makes_a_factory_depend_on_every_table_only_if_Dapper_opens_it(
        DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await using ShopContext db = shop.Open();
        DbConnection earlier = db.Database.GetDbConnection();
        (await ReadWithDapperAsync(), await ReadWithLinqAsync(), shop.Loads).ShouldBe((0, 0, 2));

        Workload.Changes["update by key"](db, 1, 7);

        (await ReadWithDapperAsync(), await ReadWithLinqAsync(), shop.Loads).ShouldBe((7, 0, 3));

        Task<int> ReadWithDapperAsync() =>
            shop.ReadAsync("max", _ => earlier.ExecuteScalar<int>("SELECT max(Cents) FROM Products"));

        Task<int> ReadWithLinqAsync() =>
            shop.ReadAsync("second", _ => db.Products.Where(p => p.Id == 2).Select(p => p.Cents).Single());
    }

    [Theory]
    [InlineData(DatabaseKind.Sqlite)]
    [InlineData(DatabaseKind.MySql)]
    public async Task What_Dapper_has_read_in_a_transaction_is_not_cached(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        Workload.Changes["update by key"](db, 1, 7);

        (await shop.ReadAsync("cents", _ => ReadCents(db))).ShouldBe(7);

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("cents")).Found.ShouldBeFalse();
    }

    [Fact]
    public async Task The_transactions_of_both_drivers_for_MySQL_are_detected()
    {
        string? database = await databases.NewAsync(DatabaseKind.MySql);
        await using Shop shop = await Shop.StartAsync(database);
        await using ShopContext db = shop.OpenUnobserved();
        await using var traced = new MySqlConnection(database);
        foreach (DbConnection connection in new[] { db.Database.GetDbConnection(), traced })
        {
            await connection.OpenAsync();
            ConnectionInspector.HasTransaction(connection).ShouldBeFalse();
            await using DbTransaction transaction = await connection.BeginTransactionAsync();
            ConnectionInspector.HasTransaction(connection).ShouldBeTrue();
            await transaction.CommitAsync();
            ConnectionInspector.HasTransaction(connection).ShouldBeFalse();
        }
    }

    private static int ReadCents(ShopContext db) =>
        db.Database.GetDbConnection().ExecuteScalar<int>("SELECT max(Cents) FROM Products");
}
