using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>Tests a cluster whose halves declare each other dead, continue to write, and then merge.</summary>
public sealed class NetworkPartitionTests
{
    [Fact]
    public void The_newest_write_or_removal_of_each_key_wins_after_a_partition_heals() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("abc", 'c')).Take(3)];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "old");

            SetLinks(cluster, InProcessLinkState.Refused);
            foreach ((char name, string members) in new[] { ('a', "ab"), ('b', "ab"), ('c', "c") })
            {
                cluster.SetAt(name, members);
            }

            await cluster.PassAsync(5_000);
            (await cluster.GetAsync('a', keys[0])).ShouldBeNull("the other half has it");
            await cluster.SetAsync('a', keys[0], "of a");
            await cluster.SetAsync('c', keys[1], "of c");
            await cluster.PassAsync(100);
            await cluster.SetAsync('c', keys[0], "of c");
            await cluster.SetAsync('a', keys[1], "of a");
            await cluster.On('a').RemoveAsync(keys[2]);

            SetLinks(cluster, InProcessLinkState.Up);
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(10_000);

            foreach (char name in "abc")
            {
                (await cluster.GetAsync(name, keys[0])).ShouldBe("of c");
                (await cluster.GetAsync(name, keys[1])).ShouldBe("of a");
                (await cluster.GetAsync(name, keys[2])).ShouldBeNull();
            }
        });

    private static void SetLinks(ChangingCluster cluster, InProcessLinkState link)
    {
        foreach (string other in (string[])["a", "b"])
        {
            cluster.Transport.SetLink(TestCluster.MemberNamed("c"), TestCluster.MemberNamed(other), link);
            cluster.Transport.SetLink(TestCluster.MemberNamed(other), TestCluster.MemberNamed("c"), link);
        }
    }
}
