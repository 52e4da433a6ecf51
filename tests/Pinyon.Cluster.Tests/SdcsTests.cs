using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

[Trait("Program", "native")]
public sealed class SdcsTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Three_nodes_answer_an_SDCS_client_as_SDCS_does()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--replicas", "0");
        string script = Path.Combine(AppContext.BaseDirectory, "clients", "sdcs.py");

        await using var client = RunningProcess.Start(
            Tier.RequireProgram("python3"), [script, .. cluster.Nodes.Select(node => $"{node.Http}")]);
        int exit = await client.ExitAsync(TestContext.Current.CancellationToken);

        output.WriteLine(client.Output);
        exit.ShouldBe(0, client.Output);
    }
}
