using System.Net;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>
/// Translates the command-line flags of other cache servers (LRUcache, GeeCache, springcache and the Python cache) into
/// Pinyon's own settings, so that Pinyon can be started with their command lines.
/// </summary>
/// <remarks>
/// All four have a port flag, with three different meanings, so the other flags determine which cache server is meant.
/// Without them, only Go's spelling <c>-port</c> selects one, and <c>--port</c> is Pinyon's own HTTP port. The rest of
/// Pinyon sees only the translated settings.
/// </remarks>
internal sealed class CompatibilityFlags(
    SettingSources settings, ConfigurationInput input, List<string> errors, List<string> warnings)
{
    /// <summary>
    /// When the server is started with another cache server's <c>--port</c> flag, its peer port is the HTTP port minus
    /// this offset. LRUcache uses the same rule.
    /// </summary>
    private const int PeerPortOffset = 100;

    /// <summary>The memory budget of a node, which lets the other caches' example clusters share one machine.</summary>
    private const long MemoryBytes = 256 << 20;

    private const int ApiPort = 9999;
    private const string AddressVariable = "IP_ADDRESS";

    private const string ReplicasHasNoEffect =
        "--replicas has no effect: it is the Python cache's number of virtual nodes, and Pinyon balances keys "
        + "automatically. To replicate entries, use --groups 'default;replicas=1'.";

    private static readonly int[] GeecachePorts = [8001, 8002, 8003];

    private static readonly int[] RedisPorts = [6379, 6380];

    private readonly List<string> _implied = [];
    private string _cache = "";

    /// <summary>
    /// The names of the members that are expected to join the cluster. They come from the <c>--peer</c> flag, which
    /// exists for compatibility with springcache.
    /// </summary>
    public IReadOnlyList<string> ExpectedMembers { get; private set; } = [];

    /// <summary>
    /// A log message that lists the Pinyon settings into which another cache server's command-line flags were
    /// translated, or null if no such flags were given.
    /// </summary>
    public string? Translation =>
        _implied.Count > 0 ? $"The flags of {_cache} stand for: {string.Join(' ', _implied)}" : null;

    /// <summary>Whether another cache server's flags were given. Those servers store each entry once.</summary>
    public bool ImitatesCache => _cache.Length > 0;

    /// <summary>Whether these flags, and not the user, have turned on <c>--insecure-peers</c>.</summary>
    public bool ImpliesInsecurePeers { get; private set; }

    private bool HasMembershipProvider => settings.IsGiven("--join", "--dns", "--etcd", "--static", "--members-file");

    private bool HasGoPortFlag => input.Arguments.Any(argument => argument.Split('=')[0] is "-port");

    public void Translate()
    {
        int? port = settings.TryRead("--port", WholeNumber, out int given) ? given : null;
        bool hasOnlyPort = port is not null && !settings.IsGiven("--ip", "--regport", "--api", "--address");
        bool hasOnlyGoPort = hasOnlyPort && HasGoPortFlag;
        bool hasGeecachePort = hasOnlyGoPort && GeecachePorts.Contains(given);
        bool hasPortAndEtcd = hasOnlyGoPort && settings.IsGiven("--etcd");
        if (settings.IsGiven("--peer") || hasPortAndEtcd) TranslateSpringcache(port ?? 8888);
        else if (settings.IsGiven("--address")) TranslatePythonCache(port ?? 8080);
        else if (settings.IsGiven("--api") || hasGeecachePort) TranslateGeecache(port ?? 8001);
        else if (settings.IsGiven("--ip", "--regport") || hasOnlyGoPort) TranslateLrucache(port ?? 8080);
        else if (hasOnlyPort) SetHttpPort(given);

        // redis-server has a --port flag too, and a user who types its usual port expects the Redis protocol.
        if (hasOnlyPort && RedisPorts.Contains(given) && !settings.IsGiven("--resp"))
        {
            warnings.Add($"--port does not open a port for Redis clients. To serve them, use --resp {given} instead.");
        }
    }

    private void SetHttpPort(int port)
    {
        if (settings.TryImply("--http", $"{port}", "from --port", ["--port"])) return;
        warnings.Add($"{settings.Describe("--port")} has no effect, because {settings.Describe("--http")} is set.");
    }

    private void TranslateLrucache(int port)
    {
        SelectCache("LRUcache");
        Imply("--eviction", "midpoint-lru");
        IPAddress address = settings.Read("--ip", ParseIPAddress, IPAddress.Loopback);
        ListenAt(address, port);
        Imply("--root-api", "documents");
        int seed = settings.Read("--regport", WholeNumber);
        string subject = settings.Describe("--regport");
        if (seed > PeerPortOffset) Imply("--join", $"{GetPeerEndpoint(address, seed).ToHostPort()}", "--regport");
        else if (seed > 0) errors.Add($"{subject} must be 0 or above {PeerPortOffset}, not {seed}.");
        Imply("--peer-transport", "grpc");
    }

    private void TranslateGeecache(int port)
    {
        SelectCache("GeeCache", "--ip", "--regport");
        Imply("--eviction", "lru");
        ListenAt(IPAddress.Loopback, port);
        // Serve LRUcache's API at / too, because this may be an LRUcache command line that uses a GeeCache port.
        Imply("--root-api", "documents");
        Imply("--demo", "on");
        bool hasApi = settings.Read("--api", Switch);
        if (hasApi) Imply("--api-port", $"{ApiPort}", "--api");
        if (HasMembershipProvider) return;
        Imply("--join", string.Join(',', GeecachePorts.Select(each => GetPeerEndpoint(IPAddress.Loopback, each))));
    }

    private void TranslatePythonCache(int port)
    {
        SelectCache("the Python cache", "--ip", "--regport", "--api");
        Imply("--eviction", "lru");
        ListenAt(settings.Read("--address", ParseIPAddress, IPAddress.Loopback), port);
        Imply("--demo", "on");
        if (settings.TryRead("--replicas", WholeNumber, out _)) warnings.Add(ReplicasHasNoEffect);
    }

    private void TranslateSpringcache(int port)
    {
        SelectCache("springcache", "--ip", "--regport", "--api", "--address");
        Imply("--eviction", "lru");
        settings.Reader.FlattenList("Peer");
        ExpectedMembers = settings.Read("--peer", Parsed<string>.Valid, "")
            .Split([',', ' '], StringSplitOptions.RemoveEmptyEntries);
        if (!settings.IsGiven("--name")) errors.Add("--name is required with springcache's flags; name this node.");
        if (settings.Find("--peer") is not { IsInvalid: true }) ValidateExpectedMembers();

        string host = input.Environment.GetValueOrDefault(AddressVariable, "").Trim();
        if (HostPort.TryParse($"{host}:{port}", out HostPort own) || HostPort.TryParse($"[{host}]:{port}", out own))
        {
            AdvertiseAt(own);
        }
        else
        {
            errors.Add($"The environment variable {AddressVariable} must be set to the address at which the other "
                + "members reach this node" + (host.Length > 0 ? $", not '{SecretRedactor.Redact(host)}'." : "."));
        }

        if (!HasMembershipProvider) Imply("--etcd", "127.0.0.1:2379");
        Imply("--demo", "on");
        Imply("--groups", $"{DemoScoresLoader.GroupName};share=9;ttl=30s");
        Imply("--peer-transport", "grpc");
    }

    private void ValidateExpectedMembers()
    {
        if (ExpectedMembers.Count == 0)
        {
            errors.Add("--peer is required with springcache's flags; list the names of all members.");
        }
        else if (settings.TryRead("--name", StaticList.ParseName, out string name) && !ExpectedMembers.Contains(name))
        {
            errors.Add($"--peer must include this node's name, {name}.");
        }
    }

    /// <summary>
    /// Configures the node to advertise <paramref name="own"/> to other members, but to listen on all interfaces.
    /// Inside a container, <paramref name="own"/> may be the host's address, which the node cannot bind. If
    /// <paramref name="own"/> is a loopback address, the node listens only on loopback.
    /// </summary>
    private void AdvertiseAt(HostPort own)
    {
        bool isLoopback = MemberAddresses.IsLoopback(own);
        IPAddress wildcard = own.Host.Contains(':', StringComparison.Ordinal) ? IPAddress.IPv6Any : IPAddress.Any;
        IPAddress listen = isLoopback ? ParseIPAddress(own.Host).Value ?? IPAddress.Loopback : wildcard;
        Imply("--http", $"{new BindAddress(listen, ApiPort)}", "--peer");
        if (!Imply("--peer-listen", $"{new BindAddress(listen, own.Port)}", "--port") || isLoopback) return;
        Imply("--advertise", $"{own}");
        AllowInsecurePeers();
    }

    /// <summary>
    /// Records the name of the other cache server, such as GeeCache, whose command-line flags are being translated,
    /// and lowers the default memory budget. Reports an error for each of <paramref name="foreignFlags"/> that was
    /// given, because those flags belong to a different cache server.
    /// </summary>
    private void SelectCache(string cache, params string[] foreignFlags)
    {
        _cache = cache;
        long defaultBytes = MemoryPlan.GetServerEntryBytes(input.MemoryLimitBytes, input.AvailableMemory);
        if (defaultBytes > MemoryBytes) Imply("--memory", Quantity.FormatSize(MemoryBytes));
        errors.AddRange(foreignFlags.Where(flag => settings.IsGiven(flag))
            .Select(flag => $"{flag} is not a flag of {cache}; give the flags of one cache, and any of Pinyon's own."));
    }

    /// <summary>
    /// Sets the node's HTTP and peer endpoints from another cache server's address and port flags. Also derives the
    /// node's name from the address and port, because those cache servers have no node names.
    /// </summary>
    private void ListenAt(IPAddress address, int port)
    {
        if (port <= PeerPortOffset)
        {
            errors.Add($"{settings.Describe("--port")} must be above {PeerPortOffset} with the flags of {_cache}, "
                + $"because members connect to that port minus {PeerPortOffset}.");
            return;
        }

        BindAddress peer = GetPeerEndpoint(address, port);
        string host = peer.IsWildcard ? input.HostName : $"{address}".Replace(':', '_').Replace('%', '_');
        Imply("--name", $"{host}-{port}");
        Imply("--http", $"{new BindAddress(address, port)}", "--port", "--ip", "--address");
        if (!Imply("--peer-listen", $"{peer}", "--port", "--ip", "--address")) return;

        // If the node listens on all interfaces and the machine has several addresses or none, advertise the loopback
        // address. Nodes on the same machine can then still join.
        bool isAmbiguous =
            peer.IsWildcard && OwnAddress.FindSingle(input.OwnAddresses(), address.AddressFamily) is null;
        if (isAmbiguous && !HasMembershipProvider) Imply("--advertise", $"{peer.ToHostPort()}");
        if (!IPAddress.IsLoopback(address)) AllowInsecurePeers();
    }

    /// <summary>
    /// Turns on <c>--insecure-peers</c>, which lets any machine join the cluster without authentication, but only if
    /// the node is open to the same HTTP clients anyway. If client access is restricted, an attacker could bypass that
    /// restriction by joining as a member.
    /// </summary>
    private void AllowInsecurePeers()
    {
        if (settings.IsGiven("--peer-secret", "--peer-secret-file", "--peer-cert", "--tokens", "--http-cert")) return;
        if (settings.TryRead("--http", Endpoint, out IPEndPoint http) && IPAddress.IsLoopback(http.Address)) return;
        ImpliesInsecurePeers = Imply("--insecure-peers", "on");
    }

    private bool Imply(string flag, string text, params string[] causes)
    {
        if (!settings.TryImply(flag, text, $"from the flags of {_cache}", causes)) return false;
        string quoted = text.Contains(';', StringComparison.Ordinal) ? $"'{text}'" : text;
        _implied.Add(Settings.Get(flag).IsSwitch ? flag : $"{flag} {quoted}");
        return true;
    }

    private static BindAddress GetPeerEndpoint(IPAddress address, int httpPort) =>
        new(address, httpPort - PeerPortOffset);

    private static Parsed<IPAddress> ParseIPAddress(string text)
    {
        IPAddress? address = MemberAddresses.ParseIPAddress(text) ?? MemberAddresses.ParseIPAddress($"[{text}]");
        return Check(text, address is not null, address!, "an IP address such as 127.0.0.1");
    }
}
