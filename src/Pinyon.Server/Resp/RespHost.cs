using System.Diagnostics.Metrics;
using System.Net;
using System.Security.Cryptography;
using Pinyon.Resp;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transport;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Resp;

/// <summary>
/// Runs the Redis front end with the server's tokens, certificate and limits. Its ports open after the node has joined
/// the cluster, and close after the node has left it.
/// </summary>
internal sealed class RespHost : IHostedService, IAsyncDisposable, IDisposable
{
    /// <summary>
    /// The connections that the server admits beyond <c>--max-connections</c> if it has a Redis port. Redis clients are
    /// never evicted for being idle, and must not lock out health probes.
    /// </summary>
    public const int ExtraConnections = 16;

    /// <summary>
    /// The number of ranges of connection IDs, of which each process takes a random one. All IDs stay below 2^53, so
    /// that JavaScript and Lua can represent them.
    /// </summary>
    private const int SessionIdRanges = 1_000_000;

    private const long SessionIdsPerRange = 1_000_000_000;

    private readonly ServerOptions _options;
    private readonly HttpsCertificateProvider? _certificate;
    private readonly List<RespListener> _listeners = [];

    public RespHost(PinyonNode node, ServerOptions options, IServiceProvider services)
    {
        _options = options;
        _certificate = services.GetService<HttpsCertificateProvider>();
        ILogger logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.Resp");
        var time = services.GetRequiredService<TimeProvider>();
        Server = RespServerFactory.Create(node, CreateOptions(options, services), time, logger);
        if (options.KeyspaceEvents is { } classes) node.Api.KeyEvents.Notifier.SetDefault(classes);
        RespInstruments.Publish(services.GetRequiredService<IMeterFactory>(), Server);
        AdvertiseClusterPort(isOpen: false);
    }

    public RespServer Server { get; }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (RespEndpoint endpoint in GetEndpoints())
        {
            RespEndpoint secured = _certificate is null ? endpoint : endpoint with { Tls = _certificate.CreateOptions };
            _listeners.Add(RespListener.Start(Server, secured));
        }

        AdvertiseClusterPort(isOpen: true);
        return Task.CompletedTask;
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        AdvertiseClusterPort(isOpen: false);
        foreach (RespListener listener in _listeners) await listener.StopAsync();
        await Server.StopAsync(cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await Server.DisposeAsync();
        foreach (RespListener listener in _listeners) await listener.DisposeAsync();
    }

    public void Dispose() => BlockingCall.Dispose(this);

    private static RespOptions CreateOptions(ServerOptions options, IServiceProvider services)
    {
        var tokens = services.GetRequiredService<TokenAuthenticator>();
        var connections = services.GetRequiredService<ClientConnectionLimiter>();
        return new RespOptions
        {
            MaxConnections = options.MaxConnections,
            BufferBytes = options.Node.MemoryPlan.RespBufferBytes,
            MaxCommandBytes = (int)options.MaxBodyBytes,
            RunsScripts = options.RunsScripts,
            FirstSessionId = RandomNumberGenerator.GetInt32(1, SessionIdRanges) * SessionIdsPerRange,
            Authenticator = tokens.IsEnabled ? new RespAuthenticator(tokens) : null,
            AcquirePermit = () => connections.TryAcquireActive(),
            FindDenial = tokens.RefusesPublicClients ? DenyPublicClient : null,
        };
    }

    private static string? DenyPublicClient(EndPoint? client, EndPoint? server) =>
        PublicClientDetector.IsPublic((client as IPEndPoint)?.Address, (server as IPEndPoint)?.Address)
            ? PublicClientDetector.RefusalMessage
            : null;

    private IEnumerable<RespEndpoint> GetEndpoints()
    {
        if (_options.Resp is { } resp) yield return new RespEndpoint(resp.ToEndPoint());
        if (_options.RespCluster is { } port) yield return new RespEndpoint(port.ToEndPoint()) { IsClusterMode = true };
    }

    private void AdvertiseClusterPort(bool isOpen)
    {
        if (_options.RespCluster is not { } port) return;
        string host = port.IsWildcard ? Server.Node.Self.Address.Host : $"{port.Address}";
        HostPort address = _options.RespClusterAdvertise ?? new HostPort(host, port.Port);
        Server.Node.Api.RedisCluster.Advertise(address, isOpen);
    }
}

/// <summary>Authenticates Redis clients with the tokens of the server's token file.</summary>
internal sealed class RespAuthenticator(TokenAuthenticator tokens) : IRespAuthenticator
{
    public object Version => tokens.Tokens!;

    public bool HasSeveralTokens => tokens.Tokens!.DataClientCount > 1;

    public IRespGrant? Authenticate(string token)
    {
        ClientGrant grant = tokens.Tokens!.GetGrant(token);
        return grant == ClientGrant.UnknownToken ? null : new Grant(grant);
    }

    public void OnWrongToken(EndPoint? client) => tokens.WrongTokens?.Report("RESP", (client as IPEndPoint)?.Address);

    // The two enums of permissions have the same values.
    private sealed class Grant(ClientGrant grant) : IRespGrant
    {
        public string? TokenName => grant.TokenName;

        public bool AllowsNode(RespPermissions required) => grant.AllowsNode((ClientPermissions)required);

        public bool AllowsGroup(string group, RespPermissions required) =>
            grant.AllowsGroup(group, (ClientPermissions)required);
    }
}
