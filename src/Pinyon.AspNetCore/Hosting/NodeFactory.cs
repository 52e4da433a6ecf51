using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Diagnostics;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Polling;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;
using Pinyon.Reports;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Factory methods that create a node, its membership provider and its peer port from an application's services.
/// </summary>
internal static class NodeFactory
{
    public static PinyonOptions GetOptions(IServiceProvider services, string? key) =>
        services.GetRequiredKeyedService<NodeSetup>(key).Options;

    private static ClusterPlan GetPlan(IServiceProvider services, string? key) =>
        services.GetRequiredKeyedService<NodeSetup>(key).Plan;

    /// <summary>
    /// Creates the options for connections between members. The outgoing transport and the peer port share these
    /// options, and so have the same limits.
    /// </summary>
    public static PeeringOptions CreatePeeringOptions(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        ClusterKind kind = GetPlan(services, key).Kind;
        TimeProvider time = services.GetTimeProvider();

        // A client reports a node of another cluster itself, with the fix for its own settings.
        ILogger logger = kind is ClusterKind.Client
            ? NullLogger.Instance
            : services.GetRequiredService<ILoggerFactory>().CreateLogger<PinyonNode>();
        return new PeeringOptions
        {
            Verifier = new ClusterVerifier(options.ClusterName, new ForeignNodeLog(logger, time)),
            MaxInFlightBytes = options.MaxInFlightBytes,
            MemoryPlan = options.MemoryPlan,
            Identity = options.CreateIdentity(services.GetRequiredService<ILoggerFactory>(), time)
                ?? (kind is ClusterKind.Database ? PeerIdentity.FromFingerprints(time) : null),
            Tunnel = GetTunnel(services, key),
            InsecurePeers = options.InsecurePeers,
            CoalescesRequests = options.IsServer,
            MaxConnections = FileDescriptorBudget.GetPeerConnections(FileDescriptorBudget.Limit),
            TimeProvider = time,
        };
    }

    private static IPeerTunnel? GetTunnel(IServiceProvider services, string? key)
    {
        if (services.GetKeyedService<IPeerTunnel>(key) is not { } tunnel) return null;
        return PeerProtocols.Validate(tunnel) is { } error ? throw new StartupException(error) : tunnel;
    }

    public static PinyonNode CreateNode(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        IPeerTransport transport = options.Transport
            ?? services.GetKeyedService<IPeerTransport>(key)
            ?? services.GetRequiredKeyedService<PeerTransport>(key);
        ClusterPlan plan = GetPlan(services, key);
        PinyonNodeOptions node = plan.Kind is ClusterKind.Client
            ? CreateClientOptions(options, transport)
            : CreateMemberOptions(services, options, transport, key);
        if (node.WaitForJoin && options.Transport is null)
        {
            node.Start = () => services.GetRequiredKeyedService<NodeHostedService>(key).JoinAsync();
        }

        if (!options.IsServer && services.GetService<IHostApplicationLifetime>() is { } lifetime)
        {
            node.Application = new() { Started = lifetime.ApplicationStarted, Stopping = lifetime.ApplicationStopping };
        }

        string application = services.GetService<IHostEnvironment>()?.ApplicationName ?? "";
        if (!options.IsServer && Member.IsValidName(application)) node.ApplicationName = application;
        node.DescribeOption = option => options.Describe(option);
        node.TimeProvider = services.GetApplicationClock();
        node.LoggerFactory = services.GetRequiredService<ILoggerFactory>();
        node.MeterFactory = services.GetService<IMeterFactory>();
        PeerIdentity? identity =
            options.PeerCertificate is null ? null : services.GetRequiredKeyedService<PeeringOptions>(key).Identity;
        var created = new PinyonNode(node);
        var health = new NodeHealthCheck(created, services.GetService<IHostApplicationLifetime>());
        created.Api.AddReportSource(new HostReportSource(health, identity));
        created.Reporter.LinkMonitor.IsEnabled = plan.HasPeerPort;
        return created;
    }

    private static PinyonNodeOptions CreateClientOptions(PinyonOptions options, IPeerTransport transport)
    {
        PinyonNodeOptions node = options.ToNodeOptions(membership: null!, transport);
        node.WaitForJoin = true;
        node.MinMembers = 1;

        // A server, or another client, may have the same configured name.
        string suffix = $"-{RandomNumberGenerator.GetHexString(8, lowercase: true)}";
        node.Name = FreePeerPort.AddSuffix(node.Name, suffix);
        return node;
    }

    private static PinyonNodeOptions CreateMemberOptions(
        IServiceProvider services, PinyonOptions options, IPeerTransport transport, string? key)
    {
        IMembershipProvider membership = GetMembership(services, options, key);
        if (membership.Current?.IndexOf(options.Name) < 0)
        {
            throw new StartupException(
                $"The membership provider does not list this node, '{options.Name}'; add the node to the provider's "
                + $"first snapshot, or set {options.Describe(nameof(options.Name))} to a listed name.");
        }

        ClusterPlan plan = GetPlan(services, key);
        if (plan.Kind is ClusterKind.Custom) ThrowIfAdvertisedEndpointDiffers(options, membership, key);
        ThrowIfZoneIsIgnored(options, membership);
        if (options.MinMembers > 1 && !plan.HasPeerPort)
        {
            throw new StartupException(
                $"{options.Describe(nameof(options.MinMembers))} is {options.MinMembers}, but this node has no way "
                + "to find members and would never be ready; configure member discovery, or remove the minimum.");
        }

        PinyonNodeOptions node = options.ToNodeOptions(membership, transport);
        node.WaitForJoin = options.MigratesSlots && plan.HasPeerPort;
        return node;
    }

    /// <summary>Creates the membership provider that a node uses unless the application supplies its own.</summary>
    public static IMembershipProvider CreateBuiltInMembership(IServiceProvider services, string? key) =>
        GetPlan(services, key).Kind switch
        {
            ClusterKind.Local or ClusterKind.Gossip => CreateGossip(services, key),
            ClusterKind.Dns or ClusterKind.Etcd => CreateServiceDiscovery(services, key),
            ClusterKind.Database => CreateDatabaseMembership(services, key),
            _ => GetOptions(services, key).CreateStaticMembership(),
        };

    private static GossipMembership CreateGossip(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        return services.GetRequiredKeyedService<PeerTransport>(key).Join(
            new GossipOptions
            {
                Self = CreateLocalMember(options),
                Seeds = [.. options.Seeds],
                WaitForJoin = true,
                HasTemporarySeeds = GetPlan(services, key).Kind is ClusterKind.Local,
            },
            services.GetRequiredService<ILoggerFactory>());
    }

    private static DatabaseMembership CreateDatabaseMembership(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        var peering = services.GetRequiredKeyedService<PeeringOptions>(key);
        var membership = new DatabaseMembership(
            CreateLocalMember(options),
            options.ClusterName,
            options.Database!.Table,
            peering.Identity!,
            new RegisteredIntroducer(services.GetRequiredKeyedService<PeerTransport>(key)),
            services.GetRequiredService<ILoggerFactory>().CreateLogger<DatabaseMembership>(),
            services.GetTimeProvider());
        peering.Verifier.ListAddresses = static () => [DatabaseMembership.CommonAddress];
        peering.Verifier.Introductions = membership;
        return membership;
    }

    /// <summary>
    /// Creates the membership provider for service discovery: DNS if a DNS name is configured, otherwise etcd.
    /// </summary>
    private static IJoinableMembershipProvider CreateServiceDiscovery(IServiceProvider services, string? key)
    {
        PinyonOptions options = GetOptions(services, key);
        var probe = services.GetRequiredKeyedService<PeerTransport>(key);
        var loggers = services.GetRequiredService<ILoggerFactory>();
        Member self = CreateLocalMember(options);
        if (options.Dns is not { } name)
        {
            return options.Etcd!.CreateProvider(self, options.ClusterName, probe, loggers, services.GetTimeProvider());
        }

        var resolver = new RecordingDnsResolver(name, self.Address, options.ResolveHost);
        var dns = new DnsMembership(self, name, probe, loggers, services.GetTimeProvider(), resolver.ResolveAsync);
        ClusterVerifier verifier = services.GetRequiredKeyedService<PeeringOptions>(key).Verifier;
        verifier.ListAddresses = () => resolver.Addresses;
        verifier.Introductions = dns;
        return dns;
    }

    public static NodeHostedService CreatePeerPort(IServiceProvider services, string? key)
    {
        var setup = services.GetRequiredKeyedService<NodeSetup>(key);
        PinyonOptions options = setup.Options;
        var loggers = services.GetRequiredService<ILoggerFactory>();
        var node = services.GetRequiredKeyedService<PinyonNode>(key);
        var peering = services.GetRequiredKeyedService<PeeringOptions>(key);
        var lifetime = services.GetService<IHostApplicationLifetime>();
        if (setup.Plan.Kind is ClusterKind.Client)
        {
            return new(server: null, setup, peering.Identity) { Node = node, Lifetime = lifetime };
        }

        peering.Verifier.IsFoundByRunId = setup.Plan.IsFoundByRunId;
        if (!setup.Plan.IsDiscovered)
        {
            peering.Verifier.ListAddresses = () => node.Api.Membership.Current.Members.Select(member => member.Address);
        }

        PeerServer? server = setup.Plan.HasPeerPort
            ? new PeerServer(node, GetPeerEndPoint(options, node), peering, loggers) { ListenSocket = setup.Listener }
            : null;
        return new NodeHostedService(server, setup, peering.Identity)
        {
            Membership = GetMembership(services, options, key) as IJoinableMembershipProvider,
            Lifetime = lifetime,
            ShutdownTimeout = services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout,
            Node = options.MigratesSlots && server is not null ? node : null,
        };
    }

    private static IMembershipProvider GetMembership(IServiceProvider services, PinyonOptions options, string? key) =>
        options.Membership
        ?? services.GetKeyedService<IMembershipProvider>(key)
        ?? services.GetRequiredKeyedService<IMembershipProvider>(new NodeServiceKey(key));

    private static Member CreateLocalMember(PinyonOptions options) =>
        new(options.Name, $"{OwnAddress.Resolve(options)}", options.Weight) { Zone = options.Zone };

    private static void ThrowIfZoneIsIgnored(PinyonOptions options, IMembershipProvider membership)
    {
        if (options.Zone.Length == 0) return;
        Member? own = membership.Current?.Members.FirstOrDefault(member => member.Name == options.Name);
        if (own is null || own.Zone == options.Zone) return;
        throw new StartupException(
            $"{nameof(options.Zone)} is '{options.Zone}', but the membership provider does not put this node "
            + $"in that zone; set {nameof(Member)}.{nameof(Member.Zone)} for all of the provider's members.");
    }

    /// <summary>
    /// Throws if a custom membership provider lists this node at another address than the advertised one. Members use
    /// the provider's address, so the option would have no effect.
    /// </summary>
    private static void ThrowIfAdvertisedEndpointDiffers(
        PinyonOptions options, IMembershipProvider membership, string? key)
    {
        if (options.AdvertisedEndpoint is not { } advertised) return;
        Member? own = membership.Current?.Members.FirstOrDefault(member => member.Name == options.Name);
        if (own is null || MemberAddresses.AreSame(advertised, own.Address)) return;
        string error = $"{options.Describe(nameof(options.AdvertisedEndpoint))} is {advertised}, but the membership "
            + $"provider puts this node, '{options.Name}', at {own.Address}; the two must agree.";
        throw new InvalidOptionsException(key ?? "", [error], isDevelopment: false);
    }

    private static IPEndPoint GetPeerEndPoint(PinyonOptions options, PinyonNode node) => options.PeerEndpoint
        ?? new IPEndPoint(GetDefaultListenAddress(options, node.Self.Address.Host), node.Self.Address.Port);

    /// <summary>
    /// Returns the IP address on which the peer port listens by default, normally the wildcard address (all
    /// interfaces). Returns a loopback address instead if <paramref name="host"/> is a loopback address and the options
    /// set no secret, no certificate and no <c>InsecurePeers</c>.
    /// </summary>
    private static IPAddress GetDefaultListenAddress(PinyonOptions options, string host)
    {
        bool mayOpenPort = options.AuthenticatesPeers || options.InsecurePeers;
        return (mayOpenPort ? null : ParseLoopbackAddress(host)) ?? WildcardAddress;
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
    /// The wildcard address for listening on all interfaces. IPv6 is preferred because the peer port also accepts IPv4
    /// connections on it.
    /// </summary>
    public static IPAddress WildcardAddress => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
}

/// <summary>Adds a hosted node's health, file descriptors and peer certificate to the node's report.</summary>
/// <param name="health">Determines the node's readiness and problems.</param>
/// <param name="identity">The node's credentials, or null if the node has no peer certificate.</param>
internal sealed class HostReportSource(NodeHealthCheck health, PeerIdentity? identity) : IReportSource
{
    public MemberReport AddTo(MemberReport report, bool diagnose)
    {
        string status = health.Status;
        return report with
        {
            Status = status,
            NotReadyReason = health.ExplainStatus(status),
            Problems = [.. health.Problems, .. report.Problems],
            OpenFiles = diagnose ? FileDescriptorBudget.CountOpenFiles() : null,
            OpenFileLimit = FileDescriptorBudget.Limit == int.MaxValue ? null : FileDescriptorBudget.Limit,
            PeerCertificateExpiry = identity?.CertificateExpiry,
        };
    }
}

/// <summary>
/// Resolves a cluster's DNS name and records the result, by which the peer handshake tells this cluster from another
/// one with the same cluster name.
/// </summary>
/// <param name="name">The DNS name and the peer port of the members.</param>
/// <param name="self">The address of this node, which the DNS name may not list yet.</param>
/// <param name="resolve">Returns the IP addresses of a DNS name.</param>
internal sealed class RecordingDnsResolver(
    HostPort name, HostPort self, Func<string, CancellationToken, Task<IPAddress[]>> resolve)
{
    private volatile HostPort[] _addresses = [name, self];

    /// <summary>The DNS name itself, this node's address, and the addresses from the latest lookup.</summary>
    public IEnumerable<HostPort> Addresses => _addresses;

    public async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        IPAddress[] found = await resolve(host, cancellationToken);
        _addresses = [name, self, .. found.Select(address => new HostPort(address.ToString(), name.Port))];
        return found;
    }
}
