using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Counts the reads of a typed group that find a value of another type, and logs the first one.</summary>
internal sealed partial class TypeMismatchReporter(string group, IMeterFactory meters, ILoggerFactory loggers)
{
    private readonly Counter<long> _counter = meters.Create(NodeApi.MeterName).CreateCounter<long>(
        "pinyon.typed.mismatches", "{read}", "Number of reads of a typed group that found a value of another type.");

    private readonly ILogger _logger = new NonThrowingLogger(loggers.CreateLogger("Pinyon.TypedGroup"));
    private int _hasLogged;
    private int _hasLoggedLoss;
    private int _hasLoggedLocal;

    public void Report(Type requested)
    {
        _counter.Add(1, new KeyValuePair<string, object?>("pinyon.group", group));
        if (Interlocked.Exchange(ref _hasLogged, 1) == 0) LogMismatch(_logger, group, requested);
    }

    /// <summary>Logs the first loaded object that can be neither shared nor kept.</summary>
    public void ReportLoss(string loss)
    {
        if (Interlocked.Exchange(ref _hasLoggedLoss, 1) == 0) LogLoss(_logger, group, loss);
    }

    /// <summary>Logs the first loaded object that is kept only in this instance.</summary>
    public void ReportLocal(string loss)
    {
        if (Interlocked.Exchange(ref _hasLoggedLocal, 1) == 0) LogLocal(_logger, group, loss);
    }

    [LoggerMessage(EventId = 607, Level = LogLevel.Information, Message =
        "The group '{Group}' caches its objects in each instance that loads them. To load them only once in the "
        + "cluster, let the serializer restore them. {Reason}")]
    private static partial void LogLocal(ILogger logger, string group, string reason);

    [LoggerMessage(EventId = 605, Level = LogLevel.Warning, Message =
        "The group '{Group}' has to call its loader for every read. {Reason}")]
    private static partial void LogLoss(ILogger logger, string group, string reason);

    [LoggerMessage(EventId = 601, Level = LogLevel.Warning, Message =
        "The group '{Group}' has a value of another type than {Type}, so the read was treated as a miss. That is "
        + "expected after a deployment has changed the type's members. Otherwise, use a different group for each type. "
        + "If another application has written the value, set GroupPrefix in both applications. "
        + "The metric pinyon.typed.mismatches counts further such reads.")]
    private static partial void LogMismatch(ILogger logger, string group, Type type);
}
