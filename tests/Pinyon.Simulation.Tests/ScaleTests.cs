namespace Pinyon.Simulation.Tests;

/// <summary>Guards the cost and the correctness of membership changes in large clusters.</summary>
public sealed class ScaleTests(ITestOutputHelper output)
{
    // When the slots have moved, every pair of members still exchanges one status and its reply, at a slow pace.
    [Theory]
    [InlineData(16)]
    [InlineData(48, Traits = ["Tier", "integration"])]
    [InlineData(200, Traits = ["Tier", "full"])]
    [Trait("Tier", "integration")]
    public void The_messages_of_a_join_grow_linearly_until_it_completes_and_quadratically_in_total(int size) =>
        LargeCluster.Run(size, async cluster =>
        {
            await cluster.AddAsync(1);
            output.WriteLine($"{cluster.Messages} messages until a join at {size} nodes is complete");
            cluster.Messages.ShouldBeLessThan(80 * size);

            await cluster.WaitForStatusesAsync();
            output.WriteLine($"{cluster.Messages} with the deferred statuses, {cluster.RequestBytes} request bytes");
            cluster.Messages.ShouldBeLessThan((80 * size) + (size * size));
            cluster.RequestBytes.ShouldBeLessThan(1_500 * cluster.Messages);
        });

    [Theory]
    [InlineData(16)]
    [InlineData(48, Traits = ["Tier", "integration"])]
    public void The_messages_of_an_idle_cluster_grow_linearly(int size) => LargeCluster.Run(size, async cluster =>
    {
        await cluster.WaitForStatusesAsync();
        long before = cluster.Messages;

        await cluster.PassAsync(10_000);

        // Each node pings one member every five seconds, to notice a cut, and gets a reply.
        (cluster.Messages - before).ShouldBeInRange(1, 4 * size);
    });

    [Fact]
    [Trait("Tier", "integration")]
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
