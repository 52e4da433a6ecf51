using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the members that version 11 of the caching abstractions adds to HybridCache.</summary>
public sealed class EntryContextTests
{
    [Fact]
    public void An_expiration_set_by_the_factory_applies_on_all_instances() => Run(async (cluster, one, other) =>
    {
        await one.GetOrCreateAsync($"key-{1}", (HybridCacheEntryContext context, CancellationToken _) =>
        {
            context.Expiration = TimeSpan.FromSeconds(3);
            return ValueTask.FromResult("short");
        });

        (await other.TryGetAsync<string>("key-1")).Value.ShouldBe("short");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
        (await other.TryGetAsync<string>("key-1")).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_factory_that_takes_HybridCacheEntryContext_does_not_undo_a_removal() => Run(
        (cluster, one, other) => cluster.InRealTimeAsync(async () =>
        {
            HybridCache standard = one;
            await standard.GetOrCreateAsync("key", async (HybridCacheEntryContext context, CancellationToken token) =>
            {
                context.Expiration = TimeSpan.FromHours(1);
                await other.RemoveAsync("key", token);
                return "old";
            });

            (await other.TryGetAsync<string>("key")).Found.ShouldBeFalse();
        }));

    [Fact]
    public void An_object_with_a_LocalSize_above_the_L1_limit_is_stored_only_in_L2() => Run(async (_, one, _) =>
    {
        const string Value = "value";

        await one.SetAsync("small", Value, new HybridCacheEntryOptions { LocalSize = 1 });
        await one.SetAsync("large", Value, new HybridCacheEntryOptions { LocalSize = 1 << 30 });

        (await one.TryGetAsync<string>("small")).Value.ShouldBeSameAs(Value);
        (await one.TryGetAsync<string>("large")).Value.ShouldNotBeNull().ShouldNotBeSameAs(Value);
    });

    [Fact]
    public void A_lambda_that_uses_Pinyon_members_binds_to_PinyonEntryContext() => Run(async (_, one, _) =>
        (await one.GetOrCreateAsync("key", (context, _) => ValueTask.FromResult(context.HasStaleValue)))
            .ShouldBeFalse());

    private static void Run(Func<VirtualCluster, PinyonHybridCache, PinyonHybridCache, Task> test) =>
        VirtualCluster.Run(
            2,
            pinyon => pinyon.AddHybridCache(),
            cluster => test(
                cluster, cluster.Nodes[0].Get<PinyonHybridCache>(), cluster.Nodes[1].Get<PinyonHybridCache>()));
}
