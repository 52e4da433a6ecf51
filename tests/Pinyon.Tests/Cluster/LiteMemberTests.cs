using Pinyon.Messages;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests lite members, written here with a capital letter. They own no slots but have a near cache.</summary>
public sealed class LiteMemberTests
{
    [Fact]
    public void LiteMember_ThatReadsAHotKey_NearCachesItAndIsNeverStale() =>
        ChangingCluster.Run("Cab", ChangingCluster.Group(hotReads: 0), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'));
            await cluster.SetAsync('C', key, "one");
            for (int i = 0; i < 3; i++) (await cluster.GetAsync('C', key)).ShouldBe("one");
            int calls = Gets(cluster, "a");

            (await cluster.GetAsync('C', key)).ShouldBe("one");
            Gets(cluster, "a").ShouldBe(calls, "the key is near-cached");
            await cluster.SetAsync('b', key, "two");

            (await cluster.GetAsync('C', key)).ShouldBe("two");
            cluster['C'].Members.Select(member => member.Name).ShouldBe(["a", "b"]);
        });

    [Fact]
    public void LiteMember_ThatWasAlone_MigratesItsEntriesToTheFirstOwner() =>
        ChangingCluster.Run("C", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("a", 'a'));
            await cluster.SetAsync('C', key, "one");

            cluster.Start("a", "Ca");
            cluster.Set("Ca");
            await cluster.PassAsync(5_000);

            (await cluster.GetAsync('a', key)).ShouldBe("one");
            await cluster.StopAsync('C');
            (await cluster.GetAsync('a', key)).ShouldBe("one");
        });

    private static int Gets(ChangingCluster cluster, string name) =>
        cluster.Transport.GetRequestCount(TestCluster.MemberNamed(name), PeerOperation.Get);
}
