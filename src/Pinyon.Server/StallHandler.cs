namespace Pinyon.Server;

/// <summary>
/// Ends the server when one of its threads has stalled. Such a node still accepts connections but answers few requests,
/// whereas the other members take over from a node that has exited, and its supervisor restarts it.
/// </summary>
internal static class StallHandler
{
    /// <summary>How long the exit waits for its message, because the server's output may be blocked.</summary>
    private static readonly TimeSpan MessageTimeout = TimeSpan.FromSeconds(1);

    public static void Register(PinyonNode node) => node.Api.Health.Threads.Watchdog.OnStalled = Exit;

    private static void Exit(string problem)
    {
        var writer = new Thread(() => Console.Error.WriteLine(
            $"pinyon-server: stopped, so that the other members take over. {problem} Please report this bug."));
        writer.IsBackground = true;
        writer.Start();
        writer.Join(MessageTimeout);
        Environment.Exit(ExitCodes.Stalled);
    }
}
