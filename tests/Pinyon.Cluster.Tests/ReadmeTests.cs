using System.Diagnostics;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs every command of the README and the server's quick start, and checks the output shown.</summary>
public sealed class ReadmeTests(ITestOutputHelper output) : IAsyncDisposable
{
    private RunScript? _cluster;
    private RunningProcess? _node;

    /// <summary>The shell variables that the page's commands have set so far.</summary>
    private string _variables = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        if (_node is not null) await _node.DisposeAsync();
        if (_cluster is not null) await _cluster.DisposeAsync();
        (_node, _cluster) = (null, null);
    }

    [Theory]
    [InlineData("README.md", 3)]
    [InlineData("docs/start/server.md", 10)]
    public async Task Every_command_in_the_README_prints_the_documented_output(string page, int minCommands)
    {
        ShownCommand[] commands = ShownCommand.In(TextOf(page));
        commands.Length.ShouldBeGreaterThanOrEqualTo(minCommands);
        foreach (ShownCommand command in commands)
        {
            output.WriteLine($"$ {command.Line}");
            command.ShouldHavePrinted(await RunAsync(command.Line));
        }
    }

    private static string TextOf(string page) => File.ReadAllText(Path.Combine(RunScript.Root, page));

    private async Task<string> RunAsync(string line)
    {
        if (line.StartsWith("PATH=", StringComparison.Ordinal))
        {
            _variables += $"{line}\n";
            return "";
        }

        if (line.StartsWith("./run.sh", StringComparison.Ordinal))
        {
            await DisposeAsync();
            _cluster = await RunScript.StartAsync(line, alwaysBuilds: true);
            await _cluster.ReadyAsync();
            return _cluster.Process.Output;
        }

        if (line.Contains("--join", StringComparison.Ordinal))
        {
            _node = RunningProcess.Start(
                "env", ["--chdir", RunScript.Root, "bash", "-c", $"{_variables}exec {line}"]);
            await _node.LineAsync(" is ready: ", Cancellation);
            return _node.Output;
        }

        return await AnswerAsync(_variables + line);
    }

    // Errors and curl's progress meter go to standard error.
    private static async Task<string> AnswerAsync(string line)
    {
        using var shell = Process.Start(new ProcessStartInfo("bash", ["-c", $"exec 2>/dev/null\n{line}"])
        {
            RedirectStandardOutput = true,
            UseShellExecute = false,
            WorkingDirectory = RunScript.Root,
        })!;
        string answer = await shell.StandardOutput.ReadToEndAsync(Cancellation);
        await shell.WaitForExitAsync(Cancellation);
        return answer;
    }
}
