namespace Pinyon.Tests.Migration;

public sealed class LeaveDuringTransferTests
{
    [Fact]
    public void Target_ThatLeavesDuringTheOwnershipTransfer_LosesNothing() =>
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
}
