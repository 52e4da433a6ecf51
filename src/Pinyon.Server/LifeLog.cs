using System.Net;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server;

/// <summary>Logs the start and the end of the process; the node itself logs the changes of its members.</summary>
internal sealed partial class LifeLog(
    PinyonNode node, ServerOptions options, ILoggerFactory loggers) : IHostedLifecycleService
{
    // A short category: with the name of a node before them, these lines fit 100 columns.
    private readonly ILogger _logger = loggers.CreateLogger("Pinyon");

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        if (options.Translation is { } translation) LogTranslation(_logger, translation);
        foreach (string warning in options.Warnings) LogWarning(_logger, warning);
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Every endpoint listens now.</summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        bool isEncrypted = options.HttpSecurity.Certificate is not null;
        LogReady(_logger, node.Self.Name, isEncrypted ? "https" : "http", options.Http, options.Peer);
        BindAddress open = IPAddress.IsLoopback(options.Http.Address) ? options.ApiPort ?? options.Http : options.Http;
        if (options.HttpSecurity.TokensFile is not null && !isEncrypted && !IPAddress.IsLoopback(open.Address))
        {
            LogOpenTokens(_logger, open, Settings.HttpCert.Flag, Settings.HttpKey.Flag);
        }

        if (options.ApiPort is { } api) LogApiPort(_logger, api);
        LogMembers(_logger, node.Members.Length, node.Ring, options.MemoryBytes >> 20);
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
    private static partial void LogReady(
        ILogger logger, string name, string scheme, BindAddress http, BindAddress peer);

    [LoggerMessage(4, LogLevel.Information, "Members: {Members}, ring {Ring:x16}, memory {MegaBytes} MB")]
    private static partial void LogMembers(ILogger logger, int members, ulong ring, long megaBytes);

    [LoggerMessage(5, LogLevel.Warning, "{Warning}")]
    private static partial void LogWarning(ILogger logger, string warning);

    [LoggerMessage(7, LogLevel.Information, "{Translation}")]
    private static partial void LogTranslation(ILogger logger, string translation);

    [LoggerMessage(8, LogLevel.Information, "/api?key= is also at {Api}")]
    private static partial void LogApiPort(ILogger logger, BindAddress api);

    [LoggerMessage(6, LogLevel.Warning,
        "Clients send their tokens to {Http} unencrypted, and everyone on the way can use them. Give this node a "
            + "certificate: {Cert} and {Key}.")]
    private static partial void LogOpenTokens(ILogger logger, BindAddress http, string cert, string key);

    [LoggerMessage(2, LogLevel.Information, "{Name} is stopping: it finishes requests in flight.")]
    private static partial void LogStopping(ILogger logger, string name);

    [LoggerMessage(3, LogLevel.Information, "{Name} has stopped.")]
    private static partial void LogStopped(ILogger logger, string name);
}
