using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Membership;
using Pinyon.Membership.Dns;
using Pinyon.Membership.Gossip;
using Pinyon.Peering;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Factory methods that create a node, its membership provider and its peer port from an application's services.
/// </summary>
internal static class NodeParts
{
    public static PinyonOptions OptionsOf(IServiceProvider services, string? key) =>
        services.GetRequiredKeyedService<NodeSetup>(key).Options;

    /// <summary>
    /// Creates the options for connections between members. The outgoing transport and the peer port share these
    /// options, and so have the same limits.
    /// </summary>
    public static PeeringOptions CreatePeeringOptions(IServiceProvider services, string? key)
    {
        PinyonOptions options = OptionsOf(services, key);
        return new PeeringOptions
        {
            MaxInFlightBytes = options.MaxInFlightBytes,
            Identity = options.CreateIdentity(services.GetRequiredService<ILoggerFactory>(), services.Time()),
            InsecurePeers = options.InsecurePeers,
            MaxConnections = DescriptorFit.PeerConnections(DescriptorFit.Limit),
            TimeProvider = services.Time(),
        };
    }

    public static PinyonNode CreateNode(IServiceProvider services, string? key)
    {
        PinyonOptions options = OptionsOf(services, key);
        IPeerTransport transport = options.Transport
            ?? services.GetKeyedService<IPeerTransport>(key)
            ?? services.GetRequiredKeyedService<PeerTransport>(key);
        PinyonNodeOptions node = options.ToNodeOptions(MembershipOf(services, options, key), transport);
        node.WaitForJoin = options.HandsOver && HasPort(services, options, key);
        node.TimeProvider = services.Time();
        node.LoggerFactory = services.GetRequiredService<ILoggerFactory>();
        node.MeterFactory = services.GetService<IMeterFactory>();
        return new PinyonNode(node);
    }

    public static GossipMembership CreateGossip(IServiceProvider services, string? key)
    {
        PinyonOptions options = OptionsOf(services, key);
        return services.GetRequiredKeyedService<PeerTransport>(key).Join(
            new GossipOptions
            {
                Self = SelfOf(options),
                Seeds = [.. options.Seeds],
                Cluster = options.ClusterName,
            },
            services.GetRequiredService<ILoggerFactory>());
    }

    /// <summary>
    /// Creates the membership provider for service discovery: DNS if a DNS name is configured, otherwise etcd.
    /// </summary>
    public static IJoinedMembership CreateDirectory(IServiceProvider services, string? key)
    {
        PinyonOptions options = OptionsOf(services, key);
        var probe = services.GetRequiredKeyedService<PeerTransport>(key);
        var loggers = services.GetRequiredService<ILoggerFactory>();
        return options.Dns is { } name
            ? new DnsMembership(SelfOf(options), name, probe, loggers, services.Time())
            : options.Etcd!.Open(SelfOf(options), options.ClusterName, probe, loggers, services.Time());
    }

    public static PeerPort CreatePort(IServiceProvider services, string? key)
    {
        var setup = services.GetRequiredKeyedService<NodeSetup>(key);
        PinyonOptions options = setup.Options;
        var loggers = services.GetRequiredService<ILoggerFactory>();
        var node = services.GetRequiredKeyedService<PinyonNode>(key);
        var peering = services.GetRequiredKeyedService<PeeringOptions>(key);
        PeerServer? server = EndPointOf(services, options, key, node) is { } endpoint
            ? new PeerServer(node, endpoint, peering, loggers) { Listener = setup.Listener }
            : null;
        return new PeerPort(server, setup, peering.Identity)
        {
            Membership = MembershipOf(services, options, key) as IJoinedMembership,
            Lifetime = services.GetService<IHostApplicationLifetime>(),
            Node = options.HandsOver && server is not null ? node : null,
        };
    }

    private static IMembership MembershipOf(IServiceProvider services, PinyonOptions options, string? key) =>
        options.Membership
        ?? FoundMembership(services, options, key)
        ?? (!options.FindsMembers ? options.ListedMembers()
            : options.Dns is not null || options.UsesEtcd ? services.GetRequiredKeyedService<IJoinedMembership>(key)
            : services.GetRequiredKeyedService<GossipMembership>(key));

    private static Member SelfOf(PinyonOptions options) =>
        new(options.Name, $"{OwnAddress.Of(options)}", options.Weight);

    private static IMembership? FoundMembership(IServiceProvider services, PinyonOptions options, string? key) =>
        options.Members.Count > 0 ? null : services.GetKeyedService<IMembership>(key);

    private static bool HasPort(IServiceProvider services, PinyonOptions options, string? key) =>
        options.PeerEndpoint is not null || options.HasPeers || FoundMembership(services, options, key) is not null;

    private static IPEndPoint? EndPointOf(
        IServiceProvider services, PinyonOptions options, string? key, PinyonNode node) =>
        options.PeerEndpoint
        ?? (HasPort(services, options, key)
            ? new IPEndPoint(DefaultAddress(options, node.Self.Address.Host), node.Self.Address.Port)
            : null);

    /// <summary>
    /// Returns the IP address on which the peer port listens by default. This is the wildcard address, unless the
    /// node's own host is a loopback address and the options neither authenticate peers nor allow insecure peers.
    /// </summary>
    private static IPAddress DefaultAddress(PinyonOptions options, string host)
    {
        bool isProven = options.PeerSecretFile is not null || options.PeerCertificate is not null;
        return (isProven || options.InsecurePeers ? null : LoopbackOf(host)) ?? EveryAddress;
    }

    /// <summary>
    /// Returns the loopback address that <paramref name="host"/> denotes, or null if it is neither <c>localhost</c> nor
    /// a loopback IP address.
    /// </summary>
    private static IPAddress? LoopbackOf(string host)
    {
        if (string.Equals(host, "localhost", StringComparison.OrdinalIgnoreCase)) return IPAddress.Loopback;
        return IPAddress.TryParse(host, out IPAddress? address) && IPAddress.IsLoopback(address) ? address : null;
    }

    /// <summary>
    /// The wildcard address for listening on all interfaces. IPv6 is preferred because Kestrel also accepts IPv4
    /// connections on it.
    /// </summary>
    private static IPAddress EveryAddress => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
}
