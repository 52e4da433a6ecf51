using System.Net;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using static Pinyon.Server.Configuration.Table.AliasSettings;

namespace Pinyon.Server.Configuration;

/// <summary>Translates the flags of the caches that Pinyon replaces into its own settings.</summary>
/// <remarks>
/// Four of them have a port, and mean three things by it, so the other flags decide which cache is meant. Nothing else
/// in the node knows of aliases: it reads ordinary settings, and logs the translation.
/// </remarks>
/// <param name="settings">Finds the aliases, and gets what they stand for.</param>
/// <param name="input">The process and its machine.</param>
/// <param name="faults">Receives a sentence for everything that is wrong.</param>
/// <param name="warnings">Receives what the node logs at its start.</param>
internal sealed class Aliases(
    SettingReader settings, ConfigurationInput input, List<string> faults, List<string> warnings)
{
    /// <summary>Members listen so far below the HTTP port, as LRUcache's do.</summary>
    private const int PeerDistance = 100;

    private const int ApiPort = 9999;
    private const string AddressVariable = "IP_ADDRESS";

    private const string NoVirtualNodes = "--replicas counts the virtual nodes of the Python cache, and has no effect: "
        + "every member's share of the keys is capped near the mean. To keep entries on more members, give a group "
        + "replicas: --groups 'default;replicas=1'";

    private static readonly int[] GeecachePorts = [8001, 8002, 8003];

    private static readonly Setting[] Sources =
    [
        MemberSettings.Join, MemberSettings.Dns, MemberSettings.Etcd, MemberSettings.Static, MemberSettings.MembersFile,
    ];

    private readonly List<string> _implied = [];
    private string _cache = "";

    /// <summary>The names of the members that springcache's flag lists.</summary>
    public IReadOnlyList<string> ExpectedMembers { get; private set; } = [];

    /// <summary>A sentence with the settings that the aliases stand for; null if there are none.</summary>
    public string? Translation =>
        _implied.Count > 0 ? $"The flags of {_cache} stand for: {string.Join(' ', _implied)}" : null;

    public void Translate()
    {
        int? port = settings.Read(Port) is { IsGood: true } given ? given.Value : null;
        string? names = ReadPeerNames();
        bool hasOnlyPort = port is not null && !IsAnyGiven(Ip, Regport, Api, Address);
        if (names is not null || (hasOnlyPort && IsAnyGiven(MemberSettings.Etcd))) Springcache(port ?? 8888, names);
        else if (IsAnyGiven(Address)) PythonCache(port ?? 8080);
        else if (IsAnyGiven(Api) || (hasOnlyPort && GeecachePorts.Contains(port ?? 0))) Geecache(port ?? 8001);
        else if (IsAnyGiven(Port, Ip, Regport)) Lrucache(port ?? 8080);

        if (!settings.Read(VirtualNodes).IsGood) return;
        if (IsAnyGiven(Address)) warnings.Add($"{NoVirtualNodes}.");
        else faults.Add(NoVirtualNodes);
    }

    private void Lrucache(int port)
    {
        Begin("LRUcache");
        IPAddress address = settings.Read(Ip).Or(IPAddress.Loopback);
        ListenAt(address, port);
        Imply(DialectSettings.Root, "documents");
        int seed = settings.Read(Regport).Or(0);
        if (seed > PeerDistance) Imply(MemberSettings.Join, $"{PeerOf(address, seed).ToHostPort()}", Regport);
        else if (seed > 0) faults.Add($"{settings.SubjectOf(Regport)} must be 0 or above {PeerDistance}, not {seed}");
    }

    private void Geecache(int port)
    {
        Begin("GeeCache", Ip, Regport);
        ListenAt(IPAddress.Loopback, port);
        Imply(DialectSettings.Root, "documents");   // it may be a node of LRUcache that has one of these ports
        Imply(Settings.Demo, "on");
        if (settings.Read(Api).Value) Imply(DialectSettings.ApiPort, $"{ApiPort}", Api);
        if (IsAnyGiven(Sources)) return;
        Imply(MemberSettings.Join, string.Join(',', GeecachePorts.Select(each => PeerOf(IPAddress.Loopback, each))));
    }

    private void PythonCache(int port)
    {
        Begin("the Python cache", Ip, Regport, Api);
        ListenAt(settings.Read(Address).Or(IPAddress.Loopback), port);
    }

    // The faults are in the original's words.
    private void Springcache(int port, string? names)
    {
        Begin("springcache", Ip, Regport, Api, Address);
        ExpectedMembers = (names ?? "").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries);
        if (!IsAnyGiven(Settings.Name)) faults.Add("--name is required");
        if (ExpectedMembers.Count == 0) faults.Add("--peer is required");
        else if (settings.Read(Settings.Name) is { IsGood: true, Value: var own } && !ExpectedMembers.Contains(own))
        {
            faults.Add($"--peers must contains {own}");
        }

        if (ReadOwnAddress(port) is { } address) AdvertiseAt(address);
        if (!IsAnyGiven(Sources)) Imply(MemberSettings.Etcd, "127.0.0.1:2379");
        Imply(Settings.Demo, "on");
        Imply(Settings.GroupList, $"{DemoScoresLoader.GroupName};share=9;ttl=30s");
    }

    private HostPort? ReadOwnAddress(int port)
    {
        string host = input.Environment.GetValueOrDefault(AddressVariable, "");
        if (HostPort.TryParse($"{host}:{port}", out HostPort own) || HostPort.TryParse($"[{host}]:{port}", out own))
        {
            return own;
        }

        faults.Add($"please set env {AddressVariable} to the address at which the other members reach this node"
            + (host.Length > 0 ? $", not '{host}'" : ""));
        return null;
    }

    // It may be the address of a container's host, so the node listens at all of its own; but loopback stays loopback.
    private void AdvertiseAt(HostPort own)
    {
        bool isLocal = MemberAddresses.IsLoopback(own);
        IPAddress? address = ValueParsers.Address(own.Host).Value;
        IPAddress listen = isLocal ? address ?? IPAddress.Loopback
            : own.Host.Contains(':', StringComparison.Ordinal) ? IPAddress.IPv6Any
            : IPAddress.Any;
        Imply(Settings.Http, $"{new BindAddress(listen, ApiPort)}", Peer);
        if (!Imply(Settings.PeerListen, $"{new BindAddress(listen, own.Port)}", Port) || isLocal) return;
        Imply(MemberSettings.Advertise, $"{own}");
        OpenToStrangers();
    }

    /// <returns>Null also if it is an address, for which the flag once stood.</returns>
    private string? ReadPeerNames()
    {
        if (settings.Read(Peer) is not { IsGood: true } peer) return null;
        bool isAddress = peer.Value.Contains(':', StringComparison.Ordinal) || int.TryParse(peer.Value, out _);
        if (!isAddress || peer.Value == settings.Read(Settings.Name).Value) return peer.Value;
        settings.Imply(Settings.PeerListen, peer.Value, $"given as {Peer.Flag}", [Peer]);
        warnings.Add($"{peer.Subject} with an address is deprecated: its name is now {Settings.PeerListen.Flag}.");
        return null;
    }

    /// <param name="cache">The cache that is meant.</param>
    /// <param name="foreign">The flags of others.</param>
    private void Begin(string cache, params Setting[] foreign)
    {
        _cache = cache;
        faults.AddRange(foreign.Where(settings.IsGiven).Select(alias =>
            $"{alias.Flag} is not a flag of {cache}; give the flags of one cache, and any of Pinyon's own"));
    }

    // These caches know a node by its address, so that is its name too.
    private void ListenAt(IPAddress address, int port)
    {
        BindAddress peer = PeerOf(address, port);
        string host = peer.IsEveryAddress ? input.HostName : $"{address}".Replace(':', '_').Replace('%', '_');
        Imply(Settings.Name, $"{host}-{port}");
        Imply(Settings.Http, $"{new BindAddress(address, port)}", Port, Ip, Address);
        if (!Imply(Settings.PeerListen, $"{peer}", Port, Ip, Address)) return;

        // On a machine with no address or several, only nodes of that machine can join without --advertise.
        bool isUnclear = peer.IsEveryAddress && peer.AtOnlyOneOf(input.OwnAddresses()) is null;
        if (isUnclear && !IsAnyGiven(Sources)) Imply(MemberSettings.Advertise, $"{peer.ToHostPort()}");
        if (!IPAddress.IsLoopback(address)) OpenToStrangers();
    }

    // Only for a node that is open anyway: a stranger that joins as a member needs no token.
    private void OpenToStrangers()
    {
        bool isProtected =
            IsAnyGiven(MemberSettings.PeerSecretFile, MemberSettings.PeerCert, Settings.Tokens, Settings.HttpCert)
            || (settings.Read(Settings.Http) is { IsGood: true } http && IPAddress.IsLoopback(http.Value.Address));
        if (!isProtected) Imply(MemberSettings.InsecurePeers, "on");
    }

    private bool Imply(Setting setting, string text, params Setting[] aliases)
    {
        if (!settings.Imply(setting, text, $"from the flags of {_cache}", aliases)) return false;
        _implied.Add(text == setting.Alone ? setting.Flag
            : text.Contains(';', StringComparison.Ordinal) ? $"{setting.Flag} '{text}'"
            : $"{setting.Flag} {text}");
        return true;
    }

    private bool IsAnyGiven(params Setting[] any) => Array.Exists(any, settings.IsGiven);

    private static BindAddress PeerOf(IPAddress address, int httpPort) => new(address, httpPort - PeerDistance);
}
