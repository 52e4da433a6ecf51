using System.Transactions;
using Dapper;
using MySql.Data.MySqlClient;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>
/// Shows, without Pinyon, a fault of the driver MySql.Data that the manual warns of, and that
/// <see cref="FreshnessTests"/> avoids. When a new version of the driver fails this test, remove both.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class MySqlDataTests(MySqlServer mySql)
{
    [Fact]
    public async Task Ambient_transactions_that_begin_on_one_thread_end_each_other()
    {
        string? database = await mySql.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(database, instances: 0);
        using CommittableTransaction committed = new(), rolledBack = new();
        await using MySqlConnection first = new(database), second = new(database);
        SetPrice(first, committed, id: 1);
        SetPrice(second, rolledBack, id: 2);

        committed.Commit();
        rolledBack.Rollback();

        await using ShopContext db = shop.OpenUnobserved();
        db.Products.Where(product => product.Cents == 7).Select(product => product.Id).ShouldBe([2]);
    }

    private static void SetPrice(MySqlConnection connection, Transaction transaction, int id)
    {
        connection.Open();
        connection.EnlistTransaction(transaction);
        connection.Execute("UPDATE Products SET Cents = 7 WHERE Id = @id", new { id });
    }
}
