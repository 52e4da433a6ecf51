namespace Pinyon.Server.Logging;

/// <summary>
/// Suppresses the log output of Kestrel and the generic host until the server has started. They would log a startup
/// failure with its stack trace, whereas the server prints a one-line error message.
/// </summary>
/// <param name="minLevel">The configured minimum log level, which applies once the server has started.</param>
internal sealed class StartupLogFilter(LogLevel minLevel)
{
    private static readonly string[] Categories =
        ["Microsoft.Extensions.Hosting.Internal.Host", "Microsoft.AspNetCore.Server.Kestrel"];

    private volatile bool _hasStarted;

    public void AddTo(ILoggingBuilder logging)
    {
        foreach (string category in Categories)
        {
            logging.AddFilter(category, level => _hasStarted && level >= minLevel && level >= LogLevel.Warning);
        }
    }

    /// <summary>
    /// Stops suppressing warnings and errors from Kestrel and the host. Called when the server has started.
    /// </summary>
    public void OnStarted() => _hasStarted = true;
}
