namespace Pinyon.Server.Shell;

/// <summary>
/// The interactive shell that <c>--interactive</c> starts. It executes commands from the terminal, and stops the server
/// when the user quits or the input ends.
/// </summary>
internal sealed class NodeShell(
    ShellTerminal terminal, ShellInterpreter commands, IHostApplicationLifetime lifetime, TimeProvider time)
{
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    // Runs the shell on another thread, and returns on cancellation even if the shell is blocked. A write to the
    // terminal blocks while nobody reads the output, and that must not prevent the server from stopping.
    public Task RunAsync(CancellationToken cancellationToken) => Task
        .WhenAll(
            Task.Run(() => RunCommandLoopAsync(cancellationToken), cancellationToken),
            RunHeartbeatLoopAsync(cancellationToken))
        .WaitAsync(cancellationToken);

    private async Task RunCommandLoopAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (terminal.IsInteractive) Print("This terminal runs a Pinyon node. Type help to list the commands.");
            while (await terminal.ReadLineAsync(commands.Prompt, cancellationToken) is { } line
                && await commands.RunAsync(line, cancellationToken) is { } output)
            {
                if (output.Length > 0) Print(output);
            }
        }
        finally
        {
            lifetime.StopApplication();
        }
    }

    private async Task RunHeartbeatLoopAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(HeartbeatInterval, time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            if (commands.ShowsHeartbeats) Print(await commands.HeartbeatAsync(cancellationToken));
        }
    }

    private void Print(string text) => terminal.WriteLine(SafeText.EscapeLines(text));
}
