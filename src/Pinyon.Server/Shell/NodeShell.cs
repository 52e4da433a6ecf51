namespace Pinyon.Server.Shell;

/// <summary>The shell of <c>--interactive</c>: runs the lines of the terminal, and then stops the node.</summary>
internal sealed class NodeShell(
    Terminal terminal, ShellCommands commands, IHostApplicationLifetime lifetime, TimeProvider time) : ICompanion
{
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    // A write blocks while the output is not read, which must not keep the node from stopping.
    public Task RunAsync(CancellationToken cancellationToken) => Task
        .WhenAll(Task.Run(() => ReadAsync(cancellationToken), cancellationToken), BeatAsync(cancellationToken))
        .WaitAsync(cancellationToken);

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (terminal.IsScreen) Show("This terminal is a node. Type help for the commands.");
            while (await terminal.ReadLineAsync(commands.Prompt, cancellationToken) is { } line
                && await commands.RunAsync(line, cancellationToken) is { } answer)
            {
                if (answer.Length > 0) Show(answer);
            }
        }
        finally
        {
            lifetime.StopApplication();
        }
    }

    private async Task BeatAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(HeartbeatInterval, time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            if (commands.ShowsHeartbeats) Show(await commands.HeartbeatAsync(cancellationToken));
        }
    }

    private void Show(string text) => terminal.WriteLine(Printable.Of(text, kept: "\n\t"));
}
