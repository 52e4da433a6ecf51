namespace Pinyon.Tests.Migration;

public sealed class LeaveDuringTransferTests
{
    [Fact]
    public void Nothing_is_lost_when_the_target_leaves_during_the_ownership_transfer() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'b'));
            await cluster.SetAsync('a', key, "v");
            bool hasLeft = false;
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (hasLeft || !ChangingCluster.IsTransfer(request)) return;
                hasLeft = true;
                await cluster['b'].LeaveAsync();
                cluster.Set("a");
                await cluster.PassAsync(20);
            };
            cluster.Start("b", "ab");
            cluster.Set("ab");
            await cluster.PassAsync(10_000);

            hasLeft.ShouldBeTrue();
            (await cluster.GetAsync('a', key)).ShouldBe("v");
        });

    [Fact]
    public void A_large_write_does_not_wait_for_a_replica_that_leaves_mid_transfer() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            string value = new('v', 100_000);
            bool hasLeft = false;
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (hasLeft || request.Items is not [{ Stream: not null }]) return;
                hasLeft = true;
                await cluster['b'].LeaveAsync();
            };
            TimeSpan start = cluster.Time.Elapsed;

            await cluster.SetAsync('a', key, value);

            hasLeft.ShouldBeTrue();
            (cluster.Time.Elapsed - start).ShouldBeLessThan(TimeSpan.FromMilliseconds(400));
            (await cluster.GetAsync('c', key)).ShouldBe(value);
        });
}
