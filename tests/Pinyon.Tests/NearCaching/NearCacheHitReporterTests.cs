using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

public sealed class NearCacheHitReporterTests
{
    [Theory]
    [InlineData(1, 30)]
    [InlineData(0, 210)]
    public void L1_hits_are_reported_to_the_owner_of_the_hash_tag(int replicas, int ticks) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: replicas, hashTags: true), async cluster =>
        {
            CacheKey key = Enumerable.Range(0, 1_000)
                .Select(i => new CacheKey($"{{shop-{i}}}:cart"))
                .First(each => cluster.On('a').GetOwner(each).Name == "b" && cluster['a'].GetOwner(each).Name == "c");
            await cluster.SetAsync('a', key, "nut");
            L2Cache l2 = cluster.On('a').Api.L2;

            EntryChangeToken? token = null;
            for (int i = 0; i < ticks; i++)
            {
                if (token?.IsValid(l2.Time.Now, l2.EntryTime.Now) != true)
                {
                    token = (await l2.ReadAsync(new(key, IsForL1: true), default)).ChangeToken;
                }

                await cluster.PassAsync(100);
            }

            cluster.Transport.GetRequestCount(TestCluster.MemberNamed("c"), PeerOperation.Touch).ShouldBe(0);
            cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Touch).ShouldBePositive();
        });
}
