using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests which queries pay for the check of query filters.</summary>
public sealed class FilterGuardCostTests
{
    [Fact]
    public async Task Only_a_model_with_a_query_filter_has_its_queries_checked()
    {
        (await IsCheckedAsync<ShopContext>()).ShouldBeTrue();
        (await IsCheckedAsync<PricingContext>()).ShouldBeFalse();
    }

    private static async Task<bool> IsCheckedAsync<TContext>()
        where TContext : DbContext
    {
        ConcurrentQueue<string> plans = [];
        await using Shop shop = await Shop.StartAsync(configure: pinyon => pinyon.Services.ConfigureDbContext<TContext>(
            options => options.LogTo(plans.Enqueue, [CoreEventId.QueryExecutionPlanned])));
        await using TContext db = await shop.Get<IDbContextFactory<TContext>>().CreateDbContextAsync();

        await db.Database.SqlQuery<int>($"SELECT 1 AS GuardCost").ToListAsync();

        return plans.Single(plan => plan.Contains("GuardCost", StringComparison.Ordinal))
            .Contains("pinyon_filter_guard", StringComparison.Ordinal);
    }
}
