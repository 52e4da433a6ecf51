using Microsoft.Extensions.Caching.Distributed;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Tests the refresh that follows a read, as in a request that does not change its session.</summary>
public sealed class RefreshTests
{
    private const string Key = "session";

    private static CancellationToken None => CancellationToken.None;

    [Theory]
    [InlineData(true, 0, 0)]
    [InlineData(true, 900, 0)]
    [InlineData(true, 1100, 1)]
    [InlineData(false, 900, 0)]
    [InlineData(false, 1100, 1)]
    public void Only_a_refresh_long_after_a_read_or_write_is_sent(bool reads, int milliseconds, int requests) => Run(
        async (cluster, node, cache) =>
        {
            await cache.SetAsync(Key, [1], new() { SlidingExpiration = TimeSpan.FromMinutes(20) }, None);
            if (reads)
            {
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
                await cache.GetAsync(Key, None);
            }

            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(milliseconds));
            long before = node.Get<PinyonNode>().Statistics.PeerCalls;

            await cache.RefreshAsync(Key, None);

            (node.Get<PinyonNode>().Statistics.PeerCalls - before).ShouldBe(requests);
        });

    [Theory]
    [InlineData("adapter", false)]
    [InlineData("adapter", true)]
    [InlineData("group", false)]
    [InlineData("overwrite", false)]
    public void An_entry_lives_for_its_sliding_expiration_after_a_refresh(string writer, bool hasNearCache) => Run(
        async (cluster, node, cache) =>
        {
            var sliding = TimeSpan.FromSeconds(100);
            CacheGroup group = node.GetGroup("distributed");
            foreach (int milliseconds in (int[])[50, 99, 100, 150])
            {
                TimeSpan first = writer is "overwrite" ? 20 * sliding : sliding;
                if (writer is "group") await group.SetAsync(Key, new(new byte[1]) { TimeToIdle = first }, None);
                else await cache.SetAsync(Key, [1], new() { SlidingExpiration = first }, None);
                await cache.GetAsync(Key, None);
                if (writer is "overwrite") await cache.SetAsync(Key, [2], new() { SlidingExpiration = sliding }, None);
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(milliseconds));

                await cache.RefreshAsync(Key, None);

                await cluster.AdvanceAsync(sliding - TimeSpan.FromMilliseconds(10));
                (await group.TouchAsync(Key, None)).ShouldNotBeNull($"{milliseconds} ms");
                await cluster.AdvanceAsync(sliding * 1.002);
                (await cache.GetAsync(Key, None)).ShouldBeNull();
            }
        },
        hasNearCache);

    private static void Run(Func<VirtualCluster, VirtualNode, IDistributedCache, Task> test, bool nearCache = false) =>
        VirtualCluster.Run(
            2,
            pinyon => pinyon.AddDistributedCache().AddGroup("distributed", group => group.EnableNearCache = nearCache),
            cluster =>
            {
                VirtualNode node = cluster.Nodes.First(each => each != cluster.GetOwner(Key));
                return test(cluster, node, node.Get<IDistributedCache>());
            });
}
