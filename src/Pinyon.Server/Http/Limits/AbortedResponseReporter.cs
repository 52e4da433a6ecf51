using System.Diagnostics.Metrics;
using Pinyon.FrontEnds;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Counts and logs the HTTP and gRPC responses that the node aborts while it sends them. It is a feature of every
/// client connection. <see cref="Logging.RateLimitedLoggerProvider"/> limits its log lines.
/// </summary>
internal sealed partial class AbortedResponseReporter
{
    public const string Stalled = "The client has stopped reading.";
    public const string Contended = "The client was reading slowly while other requests needed the memory.";

    private readonly ILogger _logger;
    private long _count;

    public AbortedResponseReporter(string nodeName, IMeterFactory meters, ILogger<AbortedResponseReporter> logger)
    {
        _logger = logger;
        KeyValuePair<string, object?> nodeTag = new("pinyon.node", nodeName);
        meters.Create(NodeApi.MeterName).CreateObservableCounter(
            "pinyon.responses.aborted",
            () => new Measurement<long>(Interlocked.Read(ref _count), nodeTag),
            "{response}",
            "HTTP and gRPC responses that were aborted, mostly because of slow clients.");
    }

    public void Report(string reason)
    {
        Interlocked.Increment(ref _count);
        LogAborted(_logger, reason);
    }

    [LoggerMessage(1, LogLevel.Warning, "Aborted a response. {Reason}")]
    private static partial void LogAborted(ILogger logger, string reason);
}
