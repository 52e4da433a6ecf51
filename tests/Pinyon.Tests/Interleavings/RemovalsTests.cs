using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Interleavings;

/// <summary>A key that is removed during a slot migration or an outage is not resurrected.</summary>
public sealed class RemovalsTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));

    [Theory]
    [InlineData("remove")]
    [InlineData("remove by tag")]
    [InlineData("clear")]
    public void An_entry_in_migration_does_not_undo_a_concurrent_removal(string removal) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('b', Key, "old");
            bool isSent = false;
            var arrives = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (isSent || request.Operation is not PeerOperation.Replicate) return;
                isSent = true;
                await arrives.Task;
            };
            cluster.Start("d", "abcd");
            cluster.Set("abcd");
            while (!isSent) await cluster.PassAsync(1);

            await RemoveAsync(cluster.On('c'), Key, removal);
            arrives.SetResult();

            for (int i = 0; i < 20; i++)
            {
                foreach (char name in "abcd") (await cluster.GetAsync(name, Key)).ShouldBeNull();
                await cluster.PassAsync(100);
            }

            cluster.ShouldBeSettled("abcd");
        });

    [Theory]
    [InlineData("remove", 0)]
    [InlineData("remove", 1)]
    [InlineData("clear", 0)]
    [Trait("Tier", "integration")]
    public void A_member_that_returns_after_the_tombstone_lifetime_resurrects_no_key(string removal, int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            await cluster.SetAsync('b', Key, "old");
            SetLinksOfA(cluster, InProcessLinkState.Silent);
            await RemoveAsync(cluster.On('c'), Key, removal);

            await cluster.PassAsync(3 * ExpirationPolicy.TombstoneLifetime);
            SetLinksOfA(cluster, InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBeNull();
        });

    private static Task RemoveAsync(CacheGroup group, CacheKey key, string removal) => removal switch
    {
        "remove" => group.RemoveAsync(key).AsTask(),
        "clear" => group.ClearAsync().AsTask(),
        _ => group.RemoveByTagAsync("tag").AsTask(),
    };

    private static void SetLinksOfA(ChangingCluster cluster, InProcessLinkState link)
    {
        Member a = TestCluster.MemberNamed("a");
        foreach (Member other in (Member[])[TestCluster.MemberNamed("b"), TestCluster.MemberNamed("c")])
        {
            cluster.Transport.SetLink(a, other, link);
            cluster.Transport.SetLink(other, a, link);
        }
    }
}
