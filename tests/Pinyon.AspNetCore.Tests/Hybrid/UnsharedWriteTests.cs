using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>The two ways to keep a value out of the cluster, which differ in what invalidates the value.</summary>
public sealed class UnsharedWriteTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_local_only_value_ends_when_another_instance_removes_its_key(bool isLocalOnly) =>
        Trio.Run(async trio =>
        {
            PinyonEntryOptions options = isLocalOnly
                ? new() { IsLocalOnly = true }
                : new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
            await trio.A.SetAsync(Trio.Key, "own", options);
            (await trio.A.TryGetAsync<string>(Trio.Key, options)).Value.ShouldBe("own");

            await trio.B.RemoveAsync(Trio.Key);

            (await trio.A.TryGetAsync<string>(Trio.Key, options)).Found.ShouldBe(!isLocalOnly);
        });

    [Fact]
    public void A_value_that_follows_a_tag_removal_is_kept_while_the_last_round_is_under_way() =>
        VirtualCluster.Run(3, pinyon => pinyon.AddHybridCache(), async cluster =>
        {
            var options = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
            PinyonHybridCache late = cluster.Nodes[1].Get<PinyonHybridCache>();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
            cluster.Delay(cluster.Nodes[1], TimeSpan.FromMilliseconds(20));
            await cluster.Nodes[0].Get<HybridCache>().RemoveByTagAsync("tag");

            await late.SetAsync("key", "own", options, ["tag"]);

            (await late.TryGetAsync<string>("key", options)).Value.ShouldBe("own");
        });
}
