using Pinyon.Server.Configuration;
using Pinyon.Values;

namespace Pinyon.Server;

/// <summary>
/// Tests the configured loaders by loading one key with each. <c>--check</c> tests all loaders; at startup, the server
/// tests only the database loaders.
/// </summary>
/// <remarks>
/// A failure at startup is only logged and does not stop the server, because a cache is needed most while its database
/// has problems.
/// </remarks>
internal sealed partial class LoaderChecker(
    ServerOptions options, ServerGroups groups, ILoggerFactory loggers, TimeProvider time) : BackgroundService
{
    /// <summary>
    /// Implements <c>--check</c>: tests the loader of each configured group, and prints one result line per group.
    /// </summary>
    /// <returns>The exit code of the process.</returns>
    public static async Task<int> RunCheckCommandAsync(ServerOptions options, TextWriter output, TimeProvider time)
    {
        await output.WriteLineAsync("ok      the configuration");
        foreach (string warning in options.Warnings) await output.WriteLineAsync($"note    {SafeText.Escape(warning)}");
        using var groups = new ServerGroups(options, time);
        CheckResult[] checkResults = await Task.WhenAll(
            options.Groups.Select(group => CheckGroupAsync(group, groups, time, CancellationToken.None)));
        foreach (CheckResult checkResult in checkResults)
        {
            string line = $"{(checkResult.Succeeded ? "ok" : "FAILED"),-8}{checkResult.Group}: {checkResult.Message}";
            await output.WriteLineAsync(SafeText.EscapeLines(line));
            if (checkResult.Note is not { } note) continue;
            await output.WriteLineAsync(SafeText.Escape($"note    {checkResult.Group}: {note}"));
        }

        return Array.TrueForAll(checkResults, checkResult => checkResult.Succeeded)
            ? ExitCodes.Ok
            : ExitCodes.LoaderFailed;
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.WhenAll(
        options.Groups.Where(group => group.Database is not null)
            .Select(group => CheckAndLogAsync(group, stoppingToken)));

    private async Task CheckAndLogAsync(ConfiguredGroup group, CancellationToken stoppingToken)
    {
        ILogger logger = loggers.CreateLogger("Pinyon");
        CheckResult checkResult = await CheckGroupAsync(group, groups, time, stoppingToken);
        if (checkResult.Succeeded) LogSucceeded(logger, checkResult.Group);
        else if (!stoppingToken.IsCancellationRequested) LogFailed(logger, checkResult.Group, checkResult.Message);
    }

    private static async Task<CheckResult> CheckGroupAsync(
        ConfiguredGroup setting, ServerGroups groups, TimeProvider time, CancellationToken cancellationToken)
    {
        GroupOptions group = groups.All.First(group => group.Name == setting.Options.Name);
        if (group.Loader is null) return new CheckResult(group.Name, Succeeded: true, "It has no loader.");

        LoadResult result = await LoadAsync(group, setting.CheckKey, time, cancellationToken);
        string rules = ResponseRuleReader.Describe(setting.Reader);
        return new CheckResult(
            group.Name,
            result.Status is LoadStatus.Found or LoadStatus.NotFound,
            result.Status switch
            {
                LoadStatus.Found => $"The key '{setting.CheckKey}' has {GetLength(result)} bytes.",
                LoadStatus.NotFound => $"The origin is reachable, and has no key '{setting.CheckKey}'.",
                LoadStatus.TimedOut =>
                    $"No response within {Quantity.FormatDuration(group.LoadTimeout)} (load-timeout).",
                _ => result.Message,
            } + (rules is "" ? "" : $" Options: {rules}"),
            result.Tags is [TagList.Any]
                ? "The value is not cached, because its tags are malformed, too long or too many."
                : groups.FindQuirks(group.Name)?.Note);
    }

    private static long GetLength(LoadResult found) =>
        found.Type is EntryType.File ? FileDescription.Decode(found.Bytes)!.Length : found.Bytes.Length;

    private static async Task<LoadResult> LoadAsync(
        GroupOptions group, string key, TimeProvider time, CancellationToken cancellationToken)
    {
        using var loadCancellation = new CancellationTokenSource();
        CancellationToken token = loadCancellation.Token;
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
            // Cancel the unfinished load, and wait up to a second for it to end. The process may exit next, and the
            // cancellation must reach the database first.
            await Task.WhenAll(loadCancellation.CancelAsync(), load)
                .WaitAsync(TimeSpan.FromSeconds(1), time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return LoadResult.TimedOut;
        }
        catch (Exception exception)
        {
            return LoadResult.Failed(ExceptionText.GetMessage(exception));
        }
    }

    [LoggerMessage(20, LogLevel.Information, "The test query on the database of group {Group} succeeded.")]
    private static partial void LogSucceeded(ILogger logger, string group);

    [LoggerMessage(21, LogLevel.Warning,
        "The test query on the database of group {Group} failed. The node keeps running, but cannot load the group's "
        + "missing keys until the database or the query is fixed. The error was: {Reason}")]
    private static partial void LogFailed(ILogger logger, string group, string reason);

    /// <summary>The result of testing one group's loader, with a message for the operator.</summary>
    private sealed record CheckResult(string Group, bool Succeeded, string Message, string? Note = null);
}
