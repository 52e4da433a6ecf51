using System.Net;

namespace Pinyon.Cluster.Tests;

/// <summary>Checks that responses reveal no names, addresses or exceptions when members and origins fail.</summary>
public sealed class HiddenAddressTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Failures_reveal_internal_addresses_in_the_log_but_not_in_responses()
    {
        int originPort = Ports.Next();
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            2, "--request-timeout", "1s", "--groups", $"users=http://127.0.0.1:{originPort}/inner/{{key}}");
        ServerNode node = cluster.Nodes[0], lost = cluster.Nodes[1];
        Signals.SendKill(lost.Process.Id);
        await lost.Process.ExitAsync(Cancellation);

        List<HttpResponseMessage> answers = [];
        for (int i = 0; i < 20; i++)
        {
            answers.Add(await cluster.GetAsync(node, $"key-{i}"));
            answers.Add(await cluster.DeleteAsync(node, $"key-{i}"));
            answers.Add(await cluster.GetAsync(node, $"v1/groups/default/explain/key-{i}"));
            answers.Add(await cluster.GetAsync(node, $"_geecache/users/key-{i}"));
            answers.Add(await cluster.PostAsync(node, $$"""{"key-{{i}}": 1, "other-{{i}}": 2}"""));
        }

        HttpResponseMessage[] failed = [.. answers.Where(answer => (int)answer.StatusCode >= 500)];
        failed.ShouldContain(answer => answer.StatusCode == HttpStatusCode.BadGateway);
        answers.Where(answer => $"{answer.RequestMessage!.RequestUri}".Contains("/explain/"))
            .ShouldAllBe(answer => answer.StatusCode == HttpStatusCode.OK); // served by a fallback node
        string[] hidden =
            ["127.0.0.1", "localhost", lost.Name, $"{lost.PeerPort}", $"{originPort}", "inner", "refused"];
        foreach (HttpResponseMessage answer in failed)
        {
            string text = await answer.Content.ReadAsStringAsync(Cancellation);
            text.ShouldNotBeEmpty();
            hidden.ShouldAllBe(word => !text.Contains(word) && !$"{answer.Headers}".Contains(word), text);
        }

        await node.Process.LineAsync($"Member {lost.Name} at 127.0.0.1:{lost.PeerPort} ", Cancellation);
    }
}
