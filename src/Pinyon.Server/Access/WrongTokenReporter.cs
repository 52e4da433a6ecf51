using System.Diagnostics.Metrics;
using System.Net;
using Pinyon.FrontEnds;

namespace Pinyon.Server.Access;

/// <summary>
/// Counts and logs the unknown tokens that clients send to any port. It never receives a token, so it cannot log one.
/// <see cref="Logging.RateLimitedLoggerProvider"/> limits its log lines.
/// </summary>
internal sealed partial class WrongTokenReporter
{
    private readonly ILogger _logger;
    private long _count;

    public WrongTokenReporter(PinyonNode node, IMeterFactory meters, ILogger<WrongTokenReporter> logger)
    {
        _logger = logger;
        KeyValuePair<string, object?> nodeTag = new("pinyon.node", node.Self.Name);
        meters.Create(NodeApi.MeterName).CreateObservableCounter(
            "pinyon.tokens.rejected",
            () => new Measurement<long>(Interlocked.Read(ref _count), nodeTag),
            "{token}",
            "Unknown tokens that clients have sent to any port.");
    }

    public void Report(string protocol, IPAddress? client)
    {
        Interlocked.Increment(ref _count);
        LogWrongToken(_logger, client, protocol);
    }

    [LoggerMessage(1, LogLevel.Warning, "The client at {Client} sent an unknown token over {Protocol}.")]
    private static partial void LogWrongToken(ILogger logger, IPAddress? client, string protocol);
}
