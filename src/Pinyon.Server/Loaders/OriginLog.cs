namespace Pinyon.Server.Loaders;

/// <summary>Logs the hints about one group's origin, each only the first time that it applies.</summary>
internal sealed partial class OriginLog(string group, ILogger logger)
{
    private bool _hasWarnedAboutSlash;
    private bool _hasWarnedAboutTags;

    /// <summary>Warns that a key was not found whose <paramref name="part"/> had its slashes encoded.</summary>
    public void WarnOnceAboutSlash(string part)
    {
        if (!Interlocked.Exchange(ref _hasWarnedAboutSlash, true)) LogSlash(logger, group, $"{{+{part}}}");
    }

    public void WarnOnceAboutTags(string reason)
    {
        if (!Interlocked.Exchange(ref _hasWarnedAboutTags, true)) LogTags(logger, group, reason);
    }

    [LoggerMessage(30, LogLevel.Warning,
        "The origin of group {Group} did not find a key whose slashes were sent as %2F. If the origin expects a path, "
        + "write {Placeholder} in its URL. This is logged only once.")]
    private static partial void LogSlash(ILogger logger, string group, string placeholder);

    [LoggerMessage(31, LogLevel.Warning,
        "A value of group {Group} was not cached, because a purge could have missed it: {Reason} This is logged only "
        + "once.")]
    private static partial void LogTags(ILogger logger, string group, string reason);
}
