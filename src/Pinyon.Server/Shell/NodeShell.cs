namespace Pinyon.Server.Shell;

/// <summary>
/// The interactive shell that <c>--interactive</c> starts. It executes commands from the terminal, and stops the server
/// when the user quits or the input ends.
/// </summary>
internal sealed class NodeShell(
    Terminal terminal, ShellCommands commands, IHostApplicationLifetime lifetime, TimeProvider time) : ICompanion
{
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    // Run on another thread and stop waiting on cancellation. A terminal write blocks while nobody reads the output,
    // and that must not prevent the server from stopping.
    public Task RunAsync(CancellationToken cancellationToken) => Task
        .WhenAll(Task.Run(() => ReadAsync(cancellationToken), cancellationToken), BeatAsync(cancellationToken))
        .WaitAsync(cancellationToken);

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (terminal.IsScreen) Show("This terminal runs a Pinyon node. Type help to list the commands.");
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
