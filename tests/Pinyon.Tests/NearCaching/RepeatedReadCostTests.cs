using Pinyon.FrontEnds;

namespace Pinyon.Tests.NearCaching;

/// <summary>Compares whole workloads with and without the copies of repeated reads.</summary>
[Trait("Tier", "integration")]
public sealed class RepeatedReadCostTests(ITestOutputHelper output)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void All_of_24000_remote_keys_in_one_of_six_groups_get_copies(bool isForL1) =>
        new ReadThroughCluster { NodeCount = 2, GroupCount = 6, MemoryBytes = 256 << 20 }.Run(async cluster =>
        {
            CacheKey[] keys = cluster.KeysOf(0, count: 24_000);
            foreach (CacheKey key in keys) await cluster.On(0).SetAsync(key, new(new byte[100]), Cancellation);

            // A few keys compete for a set of the reader's table, and need further passes.
            for (int pass = 0; pass < (isForL1 ? 1 : 12); pass++)
            {
                foreach (CacheKey[] batch in keys.Chunk(100))
                {
                    L2Request[] requests = [.. batch.Select(key => new L2Request(key, IsForL1: true))];
                    if (isForL1) await cluster.On(1).Api.L2.LoadManyAsync(requests, Cancellation);
                    else await cluster.On(1).GetManyAsync(batch, Cancellation);
                    await cluster.PassAsync(1);
                }

                output.WriteLine($"Pass {pass + 1}: {cluster.On(0).Statistics.NearCache.Granted} copies");
            }

            NearCacheStatistics owner = cluster.On(0).Statistics.NearCache;
            (owner.Granted, owner.Refused).ShouldBe((keys.Length, 0));
            cluster.On(1).Statistics.NearCache.Entries.ShouldBe(isForL1 ? 0 : keys.Length);
        });

    [Fact]
    public void A_full_cache_makes_hardly_more_origin_requests()
    {
        const int MemoryBytes = 4 << 20;
        const int ValueBytes = 4000;
        const int KeyCount = 3 * MemoryBytes * 5 / 2 / ValueBytes;

        double ratio = Compare(isOn =>
        {
            var cluster = new ReadThroughCluster
            {
                MemoryBytes = MemoryBytes,
                ValueBytes = ValueBytes,
                Configure = (group, _) => group.NearCacheRepeatedReads = isOn,
            };
            cluster.Run(_ => SendAsync(cluster, KeyCount, requests: 60_000, perSecond: 1000, writeShare: 0));
            return cluster.Loads;
        });

        ratio.ShouldBeLessThanOrEqualTo(1.03);
    }

    [Theory]
    [InlineData(3, 0, 0.3)]
    [InlineData(3, 0.05, 1.1)]
    [InlineData(3, 0.5, 1.1)]
    [InlineData(24, 0.05, 1.1)]
    [InlineData(24, 0.5, 1.1)]
    public void Writes_cause_hardly_more_messages(int nodes, double writeShare, double maxRatio)
    {
        double ratio = Compare(isOn =>
        {
            var cluster = new ReadThroughCluster
            {
                NodeCount = nodes,
                Configure = (group, _) => group.NearCacheRepeatedReads = isOn,
            };
            int messages = 0;
            cluster.Run(async _ =>
            {
                int before = cluster.Messages;
                await SendAsync(cluster, keyCount: 2000, requests: 40_000, perSecond: 800 * nodes, writeShare);
                messages = cluster.Messages - before;
            });
            return messages;
        });

        ratio.ShouldBeLessThanOrEqualTo(maxRatio);
    }

    // Sends requests for keys with a Zipf distribution through random nodes.
    private static async Task SendAsync(
        ReadThroughCluster cluster, int keyCount, int requests, int perSecond, double writeShare)
    {
        var random = new Random(1);
        double total = 0;
        double[] weights = [.. Enumerable.Range(1, keyCount).Select(rank => total += 1.0 / rank)];
        var value = new CacheValue(new byte[cluster.ValueBytes]);
        for (int i = 1; i <= requests; i++)
        {
            var key = new CacheKey($"key-{~Array.BinarySearch(weights, random.NextDouble() * total)}");
            CacheGroup group = cluster.On(random.Next(cluster.NodeCount));
            if (random.NextDouble() < writeShare) await group.SetAsync(key, value, Cancellation);
            else await group.GetAsync(key, Cancellation);
            if (i % (perSecond / 100) == 0) await cluster.PassAsync(10);
        }
    }

    private double Compare(Func<bool, int> count)
    {
        int without = count(false);
        int with = count(true);
        output.WriteLine($"{with} with copies, and {without} without: {(double)with / without:F3}");
        return (double)with / without;
    }
}
