using Pinyon.Messages;
using Pinyon.Tests.Migration;
using Pinyon.Values;

namespace Pinyon.Tests.Scans;

/// <summary>Tests counts that need no scan, because one node serves all keys of a group.</summary>
public sealed class KeyCounterTests
{
    [Fact]
    public void A_single_node_counts_all_keys_in_the_first_page() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            for (int i = 0; i < 1_000; i++) await cluster.SetAsync('a', $"key{i}", "1");
            var item = new PeerItem(new CacheKey(KeySlot.CreateKey(0))) { Scan = new(0, Count: 1, CountOnly: true) };
            var header = new PeerHeader(cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: 0);

            using PeerReply reply = await cluster['a'].Handler.HandleAsync(
                new PeerRequest(PeerOperation.Scan, PinyonNodeOptions.DefaultGroup, header, [item]), default);

            reply.Results[0].Page.ShouldNotBeNull().Count.ShouldBe(1_000);
        });

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_count_equals_the_number_of_readable_keys_after_any_operation(int seed) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            var random = new Random(seed);
            CacheGroup group = cluster.On('a');
            CacheKey[] keys = [.. Enumerable.Range(0, 30).Select(i => new CacheKey($"key{i}"))];
            for (int step = 0; step < 1_000; step++)
            {
                CacheKey key = keys[random.Next(keys.Length)];
                var lifetime = TimeSpan.FromMilliseconds(random.Next(1, 500));
                switch (random.Next(100))
                {
                    case < 30: await cluster.SetAsync('a', key, "tagged"); break;
                    case < 60: await group.SetAsync(key, new CacheValue(new byte[1], timeToLive: lifetime)); break;
                    case < 70: await group.RemoveAsync(key); break;
                    case < 97: await cluster.PassAsync(random.Next(1, 100)); break;
                    case < 99: await group.RemoveByTagAsync("tag"); break;
                    default: await group.ClearAsync(); break;
                }

                long count = await group.CountAsync();
                foreach (CacheKey each in keys) count -= await cluster.GetAsync('a', each) is null ? 0 : 1;
                count.ShouldBe(0, $"step {step}");
            }
        });
}
