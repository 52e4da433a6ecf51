namespace Pinyon.Hostile.Tests;

/// <summary>A node that was started with a shorter list of members than the others.</summary>
public sealed class RingMismatchTests
{
    [Fact]
    [Trait("Tier", "full")]
    public async Task Different_member_lists_are_reported_in_the_health_check_and_the_log()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        ServerNode[] nodes = [.. new[] { "node1", "node2", "node3" }.Select(ServerNode.WithFreePorts)];
        await using ServerNode one = nodes[0], two = nodes[1], three = nodes[2];
        foreach (ServerNode node in nodes) node.WaitsUntilReady = false; // node1 gives no slots to an unlisted node.
        await Task.WhenAll(one.StartAsync([one, two]), two.StartAsync(nodes), three.StartAsync(nodes));
        using var client = new HttpClient();

        // Only the node with the shorter list has clients. It detects the ring mismatch from the other nodes' replies.
        const string Warning = "Other nodes have been using a different member list for more than 10 s";
        Task said = Task.WhenAll(
            one.Process.LineAsync(Warning, cancellation), two.Process.LineAsync(Warning, cancellation));
        for (int i = 0; !said.IsCompleted; i++)
        {
            await client.GetAsync(new Uri(one.Http, $"key-{i}"), cancellation);
            await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System, cancellation);   // ten a second
        }

        await said;
        foreach (ServerNode node in new[] { one, two })
        {
            (await client.GetStringAsync(new Uri(node.Http, "healthz"), cancellation))
                .ShouldContain("Other nodes use a different member list");
        }
    }
}
