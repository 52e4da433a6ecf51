using Pinyon.Messages;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the removal of more tags than one request can carry.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ManyTagsTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(65, 2)]
    [InlineData(128, 2)]
    [InlineData(10_000, 157)]
    public void Each_portion_takes_one_round_trip_and_removes_only_its_tags(int count, int portions) => Trio.Run(
        async trio =>
        {
            await trio.WarmAsync("old");
            await trio.A.SetAsync("unrelated", 1, tags: ["bush"]);
            List<PeerOperation> sent = [];
            trio.Cluster.Network.BeforeDelivery = (_, request) =>
            {
                if (request.Items is not [{ Detail: RemovalStep or UpcomingRemoval }]) return default;
                sent.Add(request.Operation);
                return new(trio.PassAsync(0.001));
            };
            double start = trio.Seconds;

            await trio.A.RemoveByTagAsync(CreateTags(count - 1).Append("tree"));

            sent.Distinct().ShouldBe([PeerOperation.PrepareRemoval, PeerOperation.CommitRemoval]);
            sent.Count(each => each is PeerOperation.PrepareRemoval).ShouldBe(2 * portions);
            (trio.Seconds - start).ShouldBe(0.001 * portions, tolerance: 0.0005);
            await trio.ShouldAllHaveAsync(null);
            (await trio.B.TryGetAsync<int>("unrelated")).Found.ShouldBeTrue();
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void The_memory_of_a_removal_grows_no_faster_than_its_tags()
    {
        Measure(100);
        long few = Measure(1000);

        Measure(10_000).ShouldBeLessThan(13 * few);

        long Measure(int count)
        {
            long bytes = 0;
            Trio.Run(async trio =>
            {
                await trio.WarmAsync("old");
                string[] tags = CreateTags(count);
                long start = TimeProvider.System.GetTimestamp();
                long before = Allocations.OnThisThread(); // In virtual time, all nodes share this thread.
                await trio.A.RemoveByTagAsync(tags);
                bytes = Allocations.OnThisThread() - before;
                output.WriteLine($"{count} tags: {bytes} bytes, {TimeProvider.System.GetElapsedTime(start)}");
            });
            return bytes;
        }
    }

    [Fact]
    public void The_portions_that_follow_a_failure_are_replayed() => Trio.Run(async trio =>
    {
        var client = await trio.Cluster.AddClientAsync();
        await trio.WarmAsync("old");
        trio.Cluster.Network.BeforeDelivery = (_, request) =>
        {
            if (request.Operation is PeerOperation.CommitRemoval) trio.Cluster.Partition(client);
            return default;
        };

        await Assert.ThrowsAsync<CacheException>(
            async () => await client.Get<PinyonHybridCache>().RemoveByTagAsync(CreateTags(300).Append("tree")));

        trio.Cluster.Network.BeforeDelivery = null;
        await trio.Cluster.HealAsync();
        await trio.PassAsync(10);
        await trio.ShouldAllHaveAsync(null);
    });

    private static string[] CreateTags(int count) => [.. Enumerable.Range(0, count).Select(i => $"row:{i}")];
}
