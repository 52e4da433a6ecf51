namespace Pinyon.Cluster.Tests;

/// <summary>What the <c>pinyon</c> command says about a server that is restarted again and again.</summary>
[Trait("Program", "native")]
[Trait("Tier", "full")]
public sealed class CrashLoopTests
{
    private const int ProblemsFound = 7;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("--join")]
    [InlineData("--static")]
    [InlineData("--dns")]
    public async Task Doctor_and_analyze_count_five_crashes_but_no_graceful_restart(string discovery)
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        ServerNode survivor = cluster.Nodes[0];
        ServerNode crashing = cluster.Nodes[1];
        await Task.WhenAll(StartAsync(survivor, crashing), StartAsync(crashing, survivor));

        for (int i = 0; i < 2; i++) await RestartAsync(Signals.SendTerminate);
        for (int i = 0; i < 5; i++) await RestartAsync(Signals.SendKill);

        await ShouldNameAsync(crashing);
        await StopAsync(Signals.SendKill);
        await ShouldNameAsync(survivor);

        async Task StartAsync(ServerNode node, ServerNode other)
        {
            string members = discovery switch
            {
                "--join" => survivor.Peer,
                "--static" => $"{survivor.Entry},{crashing.Entry}",
                _ => $"localhost:{other.PeerPort}",
            };
            await node.StartAsync(discovery, members, "--memory", "64MB", "--min-members", "2");
        }

        async Task StopAsync(Action<int> signal)
        {
            signal(crashing.Process.Id);
            await crashing.Process.ExitAsync(Token);
        }

        async Task RestartAsync(Action<int> signal)
        {
            await StopAsync(signal);
            await StartAsync(crashing, survivor);
        }

        async Task ShouldNameAsync(ServerNode asked)
        {
            foreach (string command in new[] { "doctor", "analyze" })
            {
                string[] words = [.. CliProgram.Command, command, "--node", $"{asked.Http}"];
                await using var cli = RunningProcess.Start(words[0], words[1..]);
                (await cli.ExitAsync(Token)).ShouldBe(ProblemsFound, cli.Output);
                cli.Output.ShouldContain($"{crashing.Name} keeps crashing: it has restarted 5 times");
            }
        }
    }
}
