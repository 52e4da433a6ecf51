using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Membership.Dns;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Factory methods that create a node, its membership provider and its peer port from an application's services.
/// </summary>
internal static class NodeFactory
{
    public static PinyonOptions GetOptions(IServiceProvider services, string? key) =>
        services.GetRequiredKeyedService<NodeSetup>(key).Options;

    /// <summary>
    /// Creates the options for connections between members. The outgoing transport and the peer port share these
    /// options, and so have the same limits.
    /// </summary>
    public static PeeringOptions CreatePeeringOptions(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        return new PeeringOptions
        {
            MaxInFlightBytes = options.MaxInFlightBytes,
            Identity =
                options.CreateIdentity(services.GetRequiredService<ILoggerFactory>(), services.GetTimeProvider()),
            InsecurePeers = options.InsecurePeers,
            MaxConnections = FileDescriptorBudget.GetPeerConnections(FileDescriptorBudget.Limit),
            TimeProvider = services.GetTimeProvider(),
        };
    }

    public static PinyonNode CreateNode(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        IPeerTransport transport = options.Transport
            ?? services.GetKeyedService<IPeerTransport>(key)
            ?? services.GetRequiredKeyedService<PeerTransport>(key);
        PinyonNodeOptions node = options.ToNodeOptions(GetMembership(services, options, key), transport);
        ThrowIfZoneIsIgnored(options, node.Membership);
        node.WaitForJoin = options.MigratesSlots && NeedsPeerPort(services, options, key);
        node.TimeProvider = services.GetTimeProvider();
        node.LoggerFactory = services.GetRequiredService<ILoggerFactory>();
        node.MeterFactory = services.GetService<IMeterFactory>();
        return new PinyonNode(node);
    }

    public static GossipMembership CreateGossip(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        return services.GetRequiredKeyedService<PeerTransport>(key).Join(
            new GossipOptions
            {
                Self = CreateLocalMember(options),
                Seeds = [.. options.Seeds],
                ClusterName = options.ClusterName,
            },
            services.GetRequiredService<ILoggerFactory>());
    }

    /// <summary>
    /// Creates the membership provider for service discovery: DNS if a DNS name is configured, otherwise etcd.
    /// </summary>
    public static IJoinableMembershipProvider CreateServiceDiscovery(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        var probe = services.GetRequiredKeyedService<PeerTransport>(key);
        var loggers = services.GetRequiredService<ILoggerFactory>();
        return options.Dns is { } name
            ? new DnsMembership(CreateLocalMember(options), name, probe, loggers, services.GetTimeProvider())
            : options.Etcd!.CreateProvider(
                CreateLocalMember(options), options.ClusterName, probe, loggers, services.GetTimeProvider());
    }

    public static NodeHostedService CreatePeerPort(IServiceProvider services, string? key)
    {
        var setup = services.GetRequiredKeyedService<NodeSetup>(key);
        PinyonOptions options = setup.Options;
        var loggers = services.GetRequiredService<ILoggerFactory>();
        var node = services.GetRequiredKeyedService<PinyonNode>(key);
        var peering = services.GetRequiredKeyedService<PeeringOptions>(key);
        PeerServer? server = GetPeerEndPoint(services, options, key, node) is { } endpoint
            ? new PeerServer(node, endpoint, peering, loggers) { ListenSocket = setup.Listener }
            : null;
        return new NodeHostedService(server, setup, peering.Identity)
        {
            Membership = GetMembership(services, options, key) as IJoinableMembershipProvider,
            Lifetime = services.GetService<IHostApplicationLifetime>(),
            Node = options.MigratesSlots && server is not null ? node : null,
        };
    }

    private static IMembershipProvider GetMembership(IServiceProvider services, PinyonOptions options, string? key) =>
        options.Membership
        ?? FindRegisteredMembership(services, options, key)
        ?? (!options.UsesDiscovery ? options.CreateStaticMembership()
            : options.Dns is not null || options.UsesEtcd
                ? services.GetRequiredKeyedService<IJoinableMembershipProvider>(key)
            : services.GetRequiredKeyedService<GossipMembership>(key));

    private static Member CreateLocalMember(PinyonOptions options) =>
        new(options.Name, $"{OwnAddress.Resolve(options)}", options.Weight) { Zone = options.Zone };

    private static void ThrowIfZoneIsIgnored(PinyonOptions options, IMembershipProvider membership)
    {
        if (options.Zone.Length == 0) return;
        Member? own = membership.Current?.Members.FirstOrDefault(member => member.Name == options.Name);
        if (own is null || own.Zone == options.Zone) return;
        throw new InvalidOperationException(
            $"Pinyon's {nameof(options.Zone)} is '{options.Zone}', but the membership provider does not put this node "
            + $"in that zone; set {nameof(Member)}.{nameof(Member.Zone)} for all of the provider's members.");
    }

    private static IMembershipProvider? FindRegisteredMembership(
        IServiceProvider services, PinyonOptions options, string? key) =>
        options.Members.Count > 0 ? null : services.GetKeyedService<IMembershipProvider>(key);

    private static bool NeedsPeerPort(IServiceProvider services, PinyonOptions options, string? key) =>
        options.PeerEndpoint is not null
        || options.HasPeers
        || FindRegisteredMembership(services, options, key) is not null;

    private static IPEndPoint? GetPeerEndPoint(
        IServiceProvider services, PinyonOptions options, string? key, PinyonNode node) =>
        options.PeerEndpoint
        ?? (NeedsPeerPort(services, options, key)
            ? new IPEndPoint(GetDefaultListenAddress(options, node.Self.Address.Host), node.Self.Address.Port)
            : null);

    /// <summary>
    /// Returns the IP address on which the peer port listens by default, normally the wildcard address (all
    /// interfaces). Returns a loopback address instead if <paramref name="host"/> is a loopback address and the options
    /// set no secret, no certificate and no <c>InsecurePeers</c>.
    /// </summary>
    private static IPAddress GetDefaultListenAddress(PinyonOptions options, string host)
    {
        bool authenticatesPeers = options.PeerSecretFile is not null || options.PeerCertificate is not null;
        return (authenticatesPeers || options.InsecurePeers ? null : ParseLoopbackAddress(host)) ?? WildcardAddress;
    }

    /// <summary>
    /// Returns the loopback address that <paramref name="host"/> denotes, or null if it is neither <c>localhost</c> nor
    /// a loopback IP address.
    /// </summary>
    private static IPAddress? ParseLoopbackAddress(string host)
    {
        if (string.Equals(host, "localhost", StringComparison.OrdinalIgnoreCase)) return IPAddress.Loopback;
        return IPAddress.TryParse(host, out IPAddress? address) && IPAddress.IsLoopback(address) ? address : null;
    }

    /// <summary>
    /// The wildcard address for listening on all interfaces. IPv6 is preferred because Kestrel also accepts IPv4
    /// connections on it.
    /// </summary>
    private static IPAddress WildcardAddress => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
}
