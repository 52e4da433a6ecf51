namespace Pinyon.Cluster.Tests;

/// <summary>The <c>pinyon</c> command with real pipes, files and signals, and with nodes that join and leave.</summary>
[Trait("Program", "native")]
[Trait("Tier", "full")]
public sealed class CliProcessTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-cli-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task The_CLI_handles_shared_files_and_closed_pipes_and_FIFOs_like_Unix_tools()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);

        string output = await RunAsync(cluster.Nodes[0], """
            pinyon set small ab >/dev/null
            head -c 1000000 /dev/zero | pinyon set large >/dev/null
            { pinyon get small; echo -n -; pinyon get small; echo; } >shared; cat shared
            pinyon get large | head -c 1 >/dev/null; echo "closed pipe ${PIPESTATUS[0]}"
            pinyon get missing <&- 2>/dev/full; echo "closed input $?"
            mkfifo fifo; pinyon dump fifo 2>/dev/null & pinyon load fifo; wait; stat -c %F fifo
            """);

        output.Split('\n').ShouldBe([
            "ab-ab", "closed pipe 141", "closed input 1", "Loaded 0 entries. Skipped 0 expired and 2 existing.", "fifo",
        ]);
    }

    [Theory]
    [InlineData("TERM", 130)]
    [InlineData("HUP", 129)]
    public async Task A_signal_ends_a_stalled_dump_quietly_and_leaves_no_file(string signal, int exitCode)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        int node = cluster.Nodes[0].Process.Id;

        string output = await RunAsync(cluster.Nodes[0], $"""
            kill -STOP {node}
            env --default-signal {string.Join(' ', CliProgram.Command)} dump cache.dump &
            until compgen -G 'cache.dump.*' >/dev/null && ls -l /proc/$!/fd 2>/dev/null | grep -q eventpoll; do
                sleep 0.05
            done
            kill -{signal} $!; wait $! 2>/dev/null; echo "exit code $?"; ls
            kill -CONT {node}
            """);

        output.ShouldBe($"exit code {exitCode}");
    }

    [Fact]
    public async Task A_dump_taken_while_a_node_leaves_contains_every_key()
    {
        const int Keys = 30_000;
        await using LocalCluster cluster = await LocalCluster.StartAsync(3);
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(1_000))
        {
            string json = $"{{{string.Join(',', keys.Select(key => $"\"key{key}\":{key}"))}}}";
            using HttpResponseMessage response = await cluster.PostAsync(cluster.Nodes[0], json);
            response.EnsureSuccessStatusCode();
        }

        // The dump can have a key twice, so count its keys by loading it into the emptied cluster.
        string output = await RunAsync(cluster.Nodes[0], $"""
            pinyon dump cache.dump --json 2>errors &
            until [[ -n $(find . -name 'cache.dump*' -size +0) ]]; do sleep 0.01; done
            kill {cluster.Nodes[2].Process.Id}; wait $!
            pinyon invalidate --all --yes; pinyon load cache.dump 2>errors
            """);

        output.ShouldContain("Loaded 30,000 entries.");
        output.ShouldContain("\"complete\":true");
    }

    private async Task<string> RunAsync(ServerNode node, string script)
    {
        string function = $"pinyon() {{ {string.Join(' ', CliProgram.Command)} \"$@\"; }}";
        await using var shell = RunningProcess.Start(
            "env", "--chdir", _directory.FullName, $"PINYON_NODE={node.Http}", "bash", "-c", $"{function}\n{script}");
        (await shell.ExitAsync(Token)).ShouldBe(0, shell.Output);
        return shell.Output;
    }
}
