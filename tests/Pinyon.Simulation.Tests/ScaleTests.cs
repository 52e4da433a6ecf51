namespace Pinyon.Simulation.Tests;

/// <summary>Guards the cost and the correctness of membership changes in large clusters.</summary>
public sealed class ScaleTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(16)]
    [InlineData(48)]
    public void A_join_sends_a_bounded_number_of_requests(int size) => LargeCluster.Run(size, async cluster =>
    {
        await cluster.AddAsync(1);
        output.WriteLine($"Requests and bytes until a join at {size} nodes is complete: {cluster.Sent}");
        cluster.Sent.Requests.ShouldBeLessThan(60 * size);

        await cluster.WaitForSilenceAsync();
        output.WriteLine($"With the deferred statuses: {cluster.Sent}");
        cluster.Sent.Requests.ShouldBeLessThan((40 * size) + (size * size));
        cluster.Sent.Bytes.ShouldBeLessThan(3_000 * cluster.Sent.Requests);
    });

    [Fact]
    [Trait("Tier", "full")]
    public void A_join_at_200_nodes_stays_within_the_same_bounds() =>
        A_join_sends_a_bounded_number_of_requests(200);

    [Fact]
    public void Doubling_and_halving_fail_no_request_and_lose_no_write() => LargeCluster.Run(16, async cluster =>
    {
        var random = new Random(1);
        long[] counters = new long[500];
        Task changes = ChangeAsync();

        await Task.WhenAll(counters.Select((_, key) => CountAsync(key)).Append(changes));

        async Task ChangeAsync()
        {
            await cluster.AddAsync(16);
            await cluster.RemoveAsync(16);
            await cluster.PassAsync(1_000);
        }

        async Task CountAsync(int key)
        {
            while (!changes.IsCompleted)
            {
                PinyonNode node = cluster.Nodes[random.Next(cluster.Nodes.Count)];
                long value = await node.GetGroup(PinyonNodeOptions.DefaultGroup).IncrementAsync($"key{key}", 1);
                value.ShouldBe(++counters[key]);
                await cluster.PassAsync(random.Next(500));
            }
        }
    });
}
