using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server;

/// <summary>
/// Logs the startup and shutdown of the server, including its endpoints and any configuration warnings. Membership
/// changes are logged by the node itself.
/// </summary>
internal sealed partial class LifetimeLog(
    PinyonNode node, ServerOptions options, ILoggerFactory loggers) : IHostedLifecycleService
{
    // Use a short log category, so that these lines fit in 100 columns even when they are prefixed with a node name.
    private readonly ILogger _logger = loggers.CreateLogger("Pinyon");

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        if (options.Translation is { } translation) LogTranslation(_logger, translation);
        foreach (string warning in options.Warnings) LogWarning(_logger, warning);
        if (options.OpenAccessWarning is { } openAccess) LogWarning(_logger, openAccess);
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Logs the server's endpoints once all are listening, and whether the node is ready. Warns if bearer tokens would
    /// cross the network unencrypted.
    /// </summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        bool isEncrypted = options.HttpSecurity.Certificate is not null;
        string scheme = isEncrypted ? "https" : "http";
        if (node.Api.Health.JoinObstacle is not null) LogWaiting(_logger, node.Self.Name);
        string peer = options.Peer?.ToString() ?? "closed";
        node.Api.Health.WhenReady(() => LogReady(_logger, node.Self.Name, scheme, options.Http, peer));
        if (options.Peer is null) LogClosedPeerPort(_logger);
        string transport = isEncrypted ? "TLS" : "plaintext";
        if (options.Grpc is { } grpc) LogGrpcPort(_logger, grpc, transport);
        if (options.Resp is { } resp) LogRespPort(_logger, resp, transport);
        if (options.RespCluster is { } cluster) LogRespClusterPort(_logger, cluster, transport);
        bool hasUnencryptedTokens = options.HttpSecurity.TokensFile is not null && !isEncrypted;
        if (hasUnencryptedTokens && options.ExposedEndpoint is { } exposedAddress)
        {
            LogUnencryptedTokens(_logger, exposedAddress, "--http-cert", "--http-key");
        }

        LogPaths(_logger);
        if (options.ApiPort is { } api) LogApiPort(_logger, api);
        LogMembers(_logger, node.Members.Length, node.RingChecksum, Quantity.FormatSize(options.Node.MemoryBytes));
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        LogStopping(_logger, node.Self.Name);
        return Task.CompletedTask;
    }

    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        LogStopped(_logger, node.Self.Name);
        return Task.CompletedTask;
    }

    [LoggerMessage(1, LogLevel.Information, "{Name} is ready: {Scheme} {Http}, peers {Peer}")]
    private static partial void LogReady(ILogger logger, string name, string scheme, BindAddress http, string peer);

    [LoggerMessage(24, LogLevel.Information,
        "The peer port stays closed, because tokens do not protect it. For members and .NET clients, add "
            + "--peer-secret-file.")]
    private static partial void LogClosedPeerPort(ILogger logger);

    [LoggerMessage(23, LogLevel.Information, "{Name} is waiting to join its cluster.")]
    private static partial void LogWaiting(ILogger logger, string name);

    [LoggerMessage(20, LogLevel.Information, "The REST API is under /v1, and the dashboard at /ui/.")]
    private static partial void LogPaths(ILogger logger);

    [LoggerMessage(4, LogLevel.Information, "Members: {Members}, ring {Ring:x16}, memory {Size}")]
    private static partial void LogMembers(ILogger logger, int members, ulong ring, string size);

    [LoggerMessage(5, LogLevel.Warning, "Check this node's configuration: {Warning}")]
    private static partial void LogWarning(ILogger logger, string warning);

    [LoggerMessage(7, LogLevel.Information, "{Translation}")]
    private static partial void LogTranslation(ILogger logger, string translation);

    [LoggerMessage(8, LogLevel.Information, "Also serving /api?key= at {Api}")]
    private static partial void LogApiPort(ILogger logger, BindAddress api);

    [LoggerMessage(9, LogLevel.Information, "Also serving gRPC at {Grpc} ({Transport})")]
    private static partial void LogGrpcPort(ILogger logger, BindAddress grpc, string transport);

    [LoggerMessage(21, LogLevel.Information, "Also serving Redis clients at {Resp} ({Transport})")]
    private static partial void LogRespPort(ILogger logger, BindAddress resp, string transport);

    [LoggerMessage(22, LogLevel.Information, "Also serving Redis Cluster clients at {Resp} ({Transport})")]
    private static partial void LogRespClusterPort(ILogger logger, BindAddress resp, string transport);

    [LoggerMessage(6, LogLevel.Warning,
        "Clients send their tokens to {Http} unencrypted, so anyone on the network path can steal them. Enable TLS "
            + "with {Cert} and {Key}.")]
    private static partial void LogUnencryptedTokens(ILogger logger, BindAddress http, string cert, string key);

    [LoggerMessage(2, LogLevel.Information, "{Name} is stopping: waiting for in-flight requests.")]
    private static partial void LogStopping(ILogger logger, string name);

    [LoggerMessage(3, LogLevel.Information, "{Name} has stopped.")]
    private static partial void LogStopped(ILogger logger, string name);
}
