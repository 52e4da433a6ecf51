using Dapper;

namespace Pinyon.EntityFrameworkCore.Tests;

public sealed class UntracedConnectionTests
{
    [Fact]
    public async Task A_save_reaches_what_Dapper_has_read_on_the_SQLite_connection_of_a_context()
    {
        await using Shop shop = await Shop.StartAsync();
        (await ReadAsync(), await ReadAsync(), shop.Loads).ShouldBe((0, 0, 1));
        await using ShopContext db = shop.Open();

        Workload.Changes["update by key"](db, 1, 7);

        (await ReadAsync()).ShouldBe(7);

        Task<int> ReadAsync() => shop.ReadAsync(
            "cents", own => own.Database.GetDbConnection().ExecuteScalar<int>("SELECT max(Cents) FROM Products"));
    }
}
