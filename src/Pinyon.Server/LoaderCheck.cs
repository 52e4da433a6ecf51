using Pinyon.Loading;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server;

/// <summary>
/// Tests the configured loaders by loading one key with each. <c>--check</c> tests all loaders; at startup, the server
/// tests only the database loaders.
/// </summary>
/// <remarks>
/// A failure at startup is only logged and does not stop the server, because a cache is needed most while its database
/// has problems.
/// </remarks>
internal sealed partial class LoaderCheck(
    ServerOptions options, ServerGroups groups, ILoggerFactory loggers, TimeProvider time) : BackgroundService
{
    /// <summary>
    /// Implements <c>--check</c>: tests the loader of each configured group, and prints one result line per group.
    /// </summary>
    /// <returns>The exit code of the process.</returns>
    public static async Task<int> PrintAsync(ServerOptions options, TextWriter output, TimeProvider time)
    {
        await output.WriteLineAsync("ok      the configuration");
        foreach (string warning in options.Warnings) await output.WriteLineAsync($"note    {warning}");
        using var groups = new ServerGroups(options, time);
        Outcome[] outcomes = await Task.WhenAll(
            options.Groups.Select(group => TryAsync(group, groups, time, CancellationToken.None)));
        foreach (Outcome outcome in outcomes)
        {
            await output.WriteLineAsync($"{(outcome.Works ? "ok" : "FAILED"),-8}{outcome.Group}: {outcome.Text}");
        }

        return Array.TrueForAll(outcomes, outcome => outcome.Works) ? ExitCodes.Ok : ExitCodes.LoaderFailed;
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.WhenAll(
        options.Groups.Where(group => group.Database is not null).Select(group => LogAsync(group, stoppingToken)));

    private async Task LogAsync(GroupSetting group, CancellationToken stoppingToken)
    {
        ILogger logger = loggers.CreateLogger("Pinyon");
        Outcome outcome = await TryAsync(group, groups, time, stoppingToken);
        if (outcome.Works) LogWorks(logger, outcome.Group);
        else if (!stoppingToken.IsCancellationRequested) LogFails(logger, outcome.Group, outcome.Text);
    }

    private static async Task<Outcome> TryAsync(
        GroupSetting setting, ServerGroups groups, TimeProvider time, CancellationToken cancellationToken)
    {
        GroupOptions group = groups.All.First(group => group.Name == setting.Options.Name);
        if (group.Loader is null) return new Outcome(group.Name, Works: true, "It has no loader.");

        LoadResult result = await LoadAsync(group, setting.CheckKey, time, cancellationToken);
        return new Outcome(group.Name, result.Kind is LoadKind.Found or LoadKind.NotFound, result.Kind switch
        {
            LoadKind.Found => $"The key '{setting.CheckKey}' has {result.Bytes.Length} bytes.",
            LoadKind.NotFound => $"The origin is reachable, and has no key '{setting.CheckKey}'.",
            LoadKind.TimedOut => $"No response within {Quantity.FormatDuration(group.LoadTimeout)} (load-timeout).",
            _ => result.Message,
        });
    }

    private static async Task<LoadResult> LoadAsync(
        GroupOptions group, string key, TimeProvider time, CancellationToken cancellationToken)
    {
        using var call = new CancellationTokenSource();
        CancellationToken token = call.Token;
        Task<LoadResult> load = Task.Factory.StartNew(
            () => group.Loader!(key, new LoadContext(group.Name, isRefresh: false), token).AsTask(),
            token,
            TaskCreationOptions.LongRunning, // Use a dedicated thread, because the loader may block.
            TaskScheduler.Default).Unwrap();
        try
        {
            return await load.WaitAsync(group.LoadTimeout, time, cancellationToken);
        }
        catch (Exception) when (!load.IsCompleted)
        {
            // The process may exit next, so wait up to a second for the cancellation to reach the database.
            await Task.WhenAll(call.CancelAsync(), load)
                .WaitAsync(TimeSpan.FromSeconds(1), time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return LoadResult.TimedOut;
        }
        catch (Exception fault)
        {
            return LoadResult.Failed(FaultText.Of(fault));
        }
    }

    [LoggerMessage(20, LogLevel.Information, "The test query on the database of group {Group} succeeded.")]
    private static partial void LogWorks(ILogger logger, string group);

    [LoggerMessage(21, LogLevel.Warning,
        "The test query on the database of group {Group} failed. Check the database and the query; every cache miss "
            + "tries again. {Reason}")]
    private static partial void LogFails(ILogger logger, string group, string reason);

    /// <summary>The result of testing one group's loader, with a message for the operator.</summary>
    private sealed record Outcome(string Group, bool Works, string Text);
}
