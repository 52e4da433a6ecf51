using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore;
using Pinyon.Testing;

namespace Pinyon.Caching11.Tests;

/// <summary>The members of version 11, in a process that has that version.</summary>
public sealed class EntryContextTests
{
    [Fact]
    public void Expiration_SetByTheFactory_HoldsOnAllInstances() => Run(async (cluster, one, other) =>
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

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Removal_DuringAFactoryWithAContext_IsUndoneOnlyByTheBaseVersion(bool isOverridden) => Run(
        (cluster, one, other) => cluster.InRealTimeAsync(async () =>
        {
            await one.GetOrCreateAsync("key", async (context, token) =>
            {
                context.Expiration = TimeSpan.FromHours(1);
                await other.RemoveAsync("key", token);
                return "old";
            });

            (await other.TryGetAsync<string>("key")).Found.ShouldBe(!isOverridden);
        }),
        isOverridden);

    [Fact]
    public void LocalSize_AboveWhatTheFirstLevelTakes_LeavesTheObjectToTheCluster() => Run(async (_, one, _) =>
    {
        const string Value = "value";

        await one.SetAsync("small", Value, new HybridCacheEntryOptions { LocalSize = 1 });
        await one.SetAsync("large", Value, new HybridCacheEntryOptions { LocalSize = 1 << 30 });

        (await one.TryGetAsync<string>("small")).Value.ShouldBeSameAs(Value);
        (await one.TryGetAsync<string>("large")).Value.ShouldNotBeNull().ShouldNotBeSameAs(Value);
    });

    [Fact]
    public void Factory_ThatUsesOurMembers_StillGetsOurContext() => Run(async (_, one, _) =>
        (await one.GetOrCreateAsync("key", (context, _) => ValueTask.FromResult(context.HasStaleValue)))
            .ShouldBeFalse());

    private static void Run(Func<VirtualCluster, HybridCache, HybridCache, Task> test, bool isOverridden = true) =>
        VirtualCluster.Run(
            2,
            pinyon => (isOverridden ? pinyon.UseCaching11() : pinyon).AddHybridCache(),
            cluster => test(cluster, cluster.Nodes[0].Get<HybridCache>(), cluster.Nodes[1].Get<HybridCache>()));
}
