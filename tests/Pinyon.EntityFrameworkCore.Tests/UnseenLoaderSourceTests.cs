using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the lifetime of a value whose loader queries a SQLite context that Pinyon does not see.</summary>
public sealed class UnseenLoaderSourceTests
{
    private readonly FakeTimeProvider _clock = new();
    private Shop _shop = null!;

    [Theory]
    [InlineData("nothing")]
    [InlineData("batch")]
    [InlineData("tags")]
    [InlineData("TimeToIdle")]
    public async Task A_value_without_a_lifetime_is_loaded_again_after_15_seconds(string setting)
    {
        await using Shop shop = await StartAsync(setting);

        (await ReadAfterAsync(seconds: 13)).ShouldBe(0);
        (await ReadAfterAsync(seconds: 2)).ShouldBe(7);

        shop.Get<DependencyReporter>().Counts.ShouldHaveSingleItem().Key.Message.ShouldContain("TimeToLive");
    }

    [Theory]
    [InlineData("TimeToLive")]
    [InlineData("no limit")]
    [InlineData("RefreshAfter")]
    [InlineData("lifetime of the value")]
    [InlineData("IgnoreDependencies")]
    [InlineData("MaxStaleness")]
    public async Task A_value_keeps_the_lifetime_that_the_application_has_chosen(string setting)
    {
        await using Shop shop = await StartAsync(setting);

        (await ReadAfterAsync(seconds: 50)).ShouldBe(0);

        shop.GetNotices().ShouldBeEmpty();
    }

    private async Task<int?> ReadAfterAsync(int seconds)
    {
        _clock.Advance(TimeSpan.FromSeconds(seconds));
        return await _shop.Get<ITypedGroup<int, int?>>().GetAsync(1);
    }

    private async Task<int?> QueryAsync(int id, CancellationToken token)
    {
        await using ShopContext db = _shop.OpenUnobserved();
        return (await db.Products.FindAsync([id], token))?.Cents;
    }

    // Caches the price 0, and then changes it to 7.
    private async Task<Shop> StartAsync(string setting)
    {
        var hour = TimeSpan.FromHours(1);
        _shop = await Shop.StartAsync(configure: pinyon =>
        {
            pinyon.Services.AddSingleton<TimeProvider>(_clock);
            pinyon.AddGroup(
                "prices",
                (int id, CancellationToken token) => QueryAsync(id, token),
                Configure,
                entryOptions: (_, _) => new()
                {
                    TimeToLive = setting is "lifetime of the value" ? hour : null,
                    Tags = setting is "tags" ? ["prices"] : null,
                });
            if (setting is "batch")
            {
                pinyon.AddBatchGroup("prices", async (IReadOnlyList<int> ids, CancellationToken token) =>
                    new Dictionary<int, int?> { [ids[0]] = await QueryAsync(ids[0], token) });
            }

            if (setting is "MaxStaleness")
            {
                pinyon.AddEntityFrameworkCore<ShopContext>(options => options.MaxStaleness = Timeout.InfiniteTimeSpan);
            }
        });
        (await ReadAfterAsync(seconds: 0)).ShouldBe(0);
        await using ShopContext db = _shop.OpenUnobserved();
        await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
        return _shop;

        void Configure(GroupOptions group)
        {
            if (setting is "TimeToLive") group.TimeToLive = hour;
            if (setting is "no limit") group.TimeToLive = Timeout.InfiniteTimeSpan;
            if (setting is "TimeToIdle") group.TimeToIdle = hour;
            if (setting is "RefreshAfter") group.RefreshAfter = hour;
            group.IgnoreDependencies = setting is "IgnoreDependencies";
        }
    }
}
