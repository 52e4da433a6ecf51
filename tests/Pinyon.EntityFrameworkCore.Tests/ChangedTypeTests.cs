using System.Reflection;
using System.Reflection.Emit;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests two releases of an application whose cached type has one name, but different members.</summary>
public sealed class ChangedTypeTests
{
    [Fact]
    public async Task A_value_of_SetAsync_is_a_miss_for_a_release_that_has_added_a_member()
    {
        await using Shop shop = await Shop.StartAsync(instances: 2);
        await shop.WaitForSlotsAsync();
        await using ShopContext writer = shop.Open();
        await writer.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
        dynamic old = CreateOffer("Id");
        dynamic added = CreateOffer("Id", "Cents");
        old.Id = 1;

        await SetAsync(shop, old);

        int unchanged = (await ReadAsync(shop, CreateOffer("Id"), new Action<ShopContext>(_ => { }))).Id;
        (unchanged, shop.Loads).ShouldBe((1, 0));
        Action<ShopContext> load = db => added.Cents = db.Products.Find(1)!.Cents;
        int cents = (await ReadAsync(shop, added, load)).Cents;
        (cents, shop.Loads).ShouldBe((7, 1));
    }

    private static async Task SetAsync<T>(Shop shop, T value) =>
        await shop.Get<PinyonHybridCache>().SetAsync("offer", value);

    private static Task<T> ReadAsync<T>(Shop shop, T value, Action<ShopContext> load) => shop.ReadAsync(
        "offer",
        db =>
        {
            load(db);
            return value;
        },
        instance: 1);

    // Each call stands for a build of the application, and defines the type in an assembly of its own.
    private static dynamic CreateOffer(params string[] fields)
    {
        TypeBuilder type = AssemblyBuilder.DefineDynamicAssembly(new AssemblyName("Shop"), AssemblyBuilderAccess.Run)
            .DefineDynamicModule("Shop")
            .DefineType("Shop.Offer", TypeAttributes.Public | TypeAttributes.Sealed);
        foreach (string field in fields) type.DefineField(field, typeof(int), FieldAttributes.Public);
        return Activator.CreateInstance(type.CreateType())!;
    }
}
