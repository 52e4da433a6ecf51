using Microsoft.Extensions.Logging;

namespace Pinyon.Configuration;

/// <summary>Log messages about credential files that have changed.</summary>
internal static partial class ReloadLog
{
    [LoggerMessage(40, LogLevel.Information, "Reloaded the changed credential files {Files}.")]
    public static partial void Reloaded(ILogger logger, string files);

    [LoggerMessage(41, LogLevel.Warning,
        "A changed credential file cannot be used; the previous credentials stay in effect until it is fixed. {Error}")]
    public static partial void ReloadFailed(ILogger logger, string error);
}
