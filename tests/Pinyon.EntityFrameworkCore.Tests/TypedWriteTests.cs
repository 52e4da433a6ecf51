namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that an entity that is written to a typed group is as fresh as one in <c>HybridCache</c>.</summary>
public sealed class TypedWriteTests
{
    private readonly FakeTimeProvider _clock = new();

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_commit_removes_a_written_entity(bool isBatch, bool isInfinite)
    {
        await using Shop shop = await StartAsync(instances: 2);
        await using ShopContext db = shop.Open();
        Brand brand = await db.Brands.SingleAsync(each => each.Id == 1);
        brand.Slug = "first";
        await db.SaveChangesAsync();
        var options = new TypedEntryOptions { TimeToLive = isInfinite ? Timeout.InfiniteTimeSpan : null };
        if (isBatch) await Brands(shop).SetManyAsync([new(1, brand)], options);
        else await Brands(shop).SetAsync(1, brand, options);
        (await Brands(shop, instance: 1).GetIfPresentAsync(1))!.Slug.ShouldBe("first");

        brand.Slug = "second";
        await db.SaveChangesAsync();

        for (int i = 0; i < 2; i++) (await Brands(shop, i).GetAsync(1))!.Slug.ShouldBe("second");
    }

    [Theory]
    [InlineData(15, 5)]
    [InlineData(2, 2)]
    public async Task A_written_entity_that_is_already_old_expires_soon(int maxStaleness, int seconds)
    {
        await using Shop shop = await StartAsync(instances: 1, pinyon => pinyon.AddEntityFrameworkCore<ShopContext>(
            options => options.MaxStaleness = TimeSpan.FromSeconds(maxStaleness)));
        await Brands(shop).SetAsync(1, new Brand { Id = 1, Slug = "old" }, new() { TimeToLive = TimeSpan.FromDays(1) });
        _clock.Advance(TimeSpan.FromSeconds(seconds - 1));
        (await Brands(shop).GetAsync(1))!.Slug.ShouldBe("old");

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await Brands(shop).GetAsync(1))!.Slug.ShouldBe("s1");
    }

    [Fact]
    public async Task A_written_entity_keeps_its_own_tags()
    {
        await using Shop shop = await StartAsync(instances: 1);
        string[] tags = [.. Enumerable.Range(1, 16).Select(number => $"tag{number}")];
        await Brands(shop).SetAsync(1, new Brand { Id = 1 }, new() { Tags = tags });

        await Brands(shop).RemoveByTagAsync("tag16");

        (await Brands(shop).GetIfPresentAsync(1)).ShouldBeNull();
    }

    [Fact]
    public async Task A_group_that_ignores_dependencies_keeps_a_written_entity()
    {
        await using Shop shop = await StartAsync(
            instances: 1, pinyon => pinyon.AddGroup("brands", group => group.IgnoreDependencies = true));
        await Brands(shop).SetAsync(1, new Brand { Id = 1, Slug = "written" });

        _clock.Advance(TimeSpan.FromSeconds(30));

        (await Brands(shop).GetAsync(1))!.Slug.ShouldBe("written");
    }

    [Theory]
    [InlineData("default", "s1")]
    [InlineData("group", "s1")]
    [InlineData("entry options", "s1")]
    [InlineData("call", "written")]
    public async Task Only_its_own_lifetime_lets_a_written_record_outlive_the_bound(string source, string expected)
    {
        await using Shop shop = await StartAsync(instances: 1, pinyon => pinyon.AddGroup(
            "slugs",
            (int id, ShopContext db, CancellationToken token) =>
                db.Brands.Where(each => each.Id == id).Select(each => new BrandSlug(each.Slug)).SingleAsync(token),
            group => group.TimeToLive = source is "group" ? Timeout.InfiniteTimeSpan : null,
            (_, _) => new() { TimeToLive = source is "entry options" ? TimeSpan.FromDays(1) : null }));
        var slugs = shop.Get<ITypedGroup<int, BrandSlug>>();
        await slugs.SetAsync(1, new("written"), new() { TimeToLive = source is "call" ? TimeSpan.FromDays(1) : null });
        _clock.Advance(TimeSpan.FromSeconds(14));
        (await slugs.GetAsync(1))!.Text.ShouldBe("written");

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await slugs.GetAsync(1))!.Text.ShouldBe(expected);
    }

    private static ITypedGroup<int, Brand> Brands(Shop shop, int instance = 0) =>
        shop.Get<ITypedGroup<int, Brand>>(instance);

    private async Task<Shop> StartAsync(int instances, Action<PinyonBuilder>? configure = null)
    {
        Shop shop = await Shop.StartAsync(connection: null, instances, pinyon =>
        {
            pinyon.Services.AddSingleton<TimeProvider>(_clock);
            pinyon.AddGroup("brands", (int id, ShopContext db, CancellationToken token) =>
                db.Brands.AsNoTracking().SingleAsync(each => each.Id == id, token));
            configure?.Invoke(pinyon);
        });
        await shop.WaitForSlotsAsync();
        return shop;
    }

    private sealed record BrandSlug(string? Text);
}
