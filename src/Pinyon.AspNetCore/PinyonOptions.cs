using System.Net;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Text;

namespace Pinyon;

/// <summary>What a node of this application is. As it comes, it is a cluster of one with the group <c>default</c>.
/// </summary>
public sealed class PinyonOptions
{
    private const int UsualPort = 7946;

    private readonly PinyonNodeOptions _defaults = new() { Name = "", Membership = null!, Transport = null! };

    /// <summary>Makes the options with their defaults.</summary>
    public PinyonOptions()
    {
        MemoryBytes = _defaults.MemoryBytes;
        RequestTimeout = _defaults.RequestTimeout;
    }

    /// <summary>This node's name among the members. Default: the machine's name, which is the container's.</summary>
    public string Name { get; set; } = Environment.MachineName;

    /// <summary>
    /// All members, this node among them; the same list everywhere. Empty, the default: this node alone.
    /// </summary>
    public IList<Member> Members { get; } = [];

    /// <summary>
    /// Where other members may be, in place of a list of all: any one that lives is enough, and this node may be among
    /// them. The members find each other by gossip. None, the default: this node waits for others to join it, if it has
    /// a <see cref="PeerEndpoint"/>.
    /// </summary>
    public IList<HostPort> Seeds { get; } = [];

    /// <summary>
    /// A DNS name with an address for each member, and the port at which all of them listen. Null, the default: none.
    /// </summary>
    public HostPort? Dns { get; set; }

    /// <summary>
    /// Whether the instances on this machine form a cluster over loopback: those of this application, or those with the
    /// same <see cref="ClusterName"/> if that is set. Null, the default: in the Development environment, unless other
    /// options say where members or this node are, or a test hosts the application.
    /// </summary>
    public bool? JoinLocal { get; set; }

    /// <summary>
    /// The name of the cluster, for members that find each other; default <c>pinyon</c>. Those of another name are not
    /// heard.
    /// </summary>
    public string ClusterName { get; set; } = new GossipOptions { Self = null! }.ClusterName;

    /// <summary>
    /// Where the others reach this node, unless a list says it. Null, the default: at <see cref="PeerEndpoint"/>, or
    /// else at the machine's only IPv4 address.
    /// </summary>
    public HostPort? AdvertisedEndpoint { get; set; }

    /// <summary>
    /// This node's share of the keys against the others', 0 to <see cref="Member.MaxWeight"/>, if members find each
    /// other by gossip or etcd; default 1. With 0 it owns none: it keeps hot copies, and moves no entry when it comes
    /// and goes.
    /// </summary>
    public int Weight { get; set; } = 1;

    /// <summary>
    /// A source of members in place of <see cref="Members"/>. Null, the default: the service
    /// <see cref="IMembershipProvider"/>, if there is one.
    /// </summary>
    public IMembershipProvider? Membership { get; set; }

    /// <summary>How to reach the others. Null, the default: gRPC and lanes.</summary>
    internal IPeerTransport? Transport { get; set; }

    /// <summary>
    /// Where peers reach this node. Null, the default: at the port of this node's own entry among the members, on all
    /// addresses of the machine; only on loopback if the entry is there and members have no secret or certificates. A
    /// node that is alone does not listen.
    /// </summary>
    public IPEndPoint? PeerEndpoint { get; set; }

    /// <summary>
    /// A file with the secret of the cluster, by which members know each other; the same on all of them.
    /// <c>openssl rand -hex 32</c> writes one. Null, the default: there is none.
    /// </summary>
    public string? PeerSecretFile { get; set; }

    /// <summary>
    /// Certificates from a CA of the cluster in place of <see cref="PeerSecretFile"/>: this node's has its
    /// <see cref="Name"/> as a DNS name. Null, the default: there is none.
    /// </summary>
    public PeerCertificateFiles? PeerCertificate { get; set; }

    /// <inheritdoc cref="PeeringOptions.InsecurePeers"/>
    public bool InsecurePeers { get; set; }

    /// <inheritdoc cref="PinyonNodeOptions.MemoryBytes"/>
    public long MemoryBytes { get; set; }

    /// <inheritdoc cref="PinyonNodeOptions.RequestTimeout"/>
    public TimeSpan RequestTimeout { get; set; }

    /// <inheritdoc cref="PeeringOptions.MaxInFlightBytes"/>
    /// <remarks>More than the default has to fit what the machine or container has left beside
    /// <see cref="MemoryBytes"/>.</remarks>
    public long MaxInFlightBytes { get; set; } = new PeeringOptions().MaxInFlightBytes;

    /// <summary>
    /// How long a node that ends brings its entries to the other members at most; default 25 s, zero to a day. Lower
    /// ends sooner, and loses what is not there yet. It is part of the host's <c>ShutdownTimeout</c> (30 s), whose rest
    /// is left for the application's requests.
    /// </summary>
    public TimeSpan MigrationTimeout { get; set; } = TimeSpan.FromSeconds(25);

    /// <inheritdoc cref="PinyonNodeOptions.MigrationBytesPerSecond"/>
    public long MigrationBytesPerSecond { get; set; }

    /// <summary>The groups, with the same names on every member. None, the default: <c>default</c>.</summary>
    public IList<GroupOptions> Groups { get; } = [];

    /// <summary>What is wrong with the sections and texts that were read into these options.</summary>
    internal List<string> SectionFaults { get; } = [];

    /// <summary>The options of the node's HybridCaches, by the names of their groups.</summary>
    internal Dictionary<string, PinyonHybridCacheOptions> HybridCaches { get; } = new(StringComparer.Ordinal);

    /// <summary>How many groups there were before a section was read; null: none was read.</summary>
    internal int? GroupsInCode { get; set; }

    /// <summary>How sentences about these options name them.</summary>
    internal OptionFormatter Words { get; set; } = OptionFormatter.Default;

    /// <summary>The most bytes that entries and large messages may have together; null: what there is.</summary>
    internal long? AvailableMemory { get; set; }

    /// <summary>Whether the node takes its slots over when the host starts, and gives them away when it ends.</summary>
    internal bool HandsOver { get; set; } = true;

    /// <summary>Whether a node that owns nothing refuses to start if the owners lack one of its groups.</summary>
    internal bool ChecksGroups { get; set; } = true;

    /// <summary>The settings of etcd; null: the application does not have its package.</summary>
    internal IServiceDiscoveryOptions? Etcd { get; set; }

    /// <summary>Lists the addresses of this machine.</summary>
    internal Func<IEnumerable<IPAddress>> MachineAddresses { get; set; } = static () => [];

    /// <summary>Where this node asks for the members: its seeds, the DNS name, or etcd.</summary>
    internal HostPort[] Contacts => Dns is { } name ? [name] : [.. Seeds, .. Etcd?.Addresses ?? []];

    internal bool UsesEtcd => Etcd?.Addresses.Count > 0;

    /// <summary>Whether other members may be there.</summary>
    internal bool HasPeers => Members.Count > 1 || Membership is not null || Contacts.Length > 0;

    /// <summary>Whether members find each other: there is no list, and others can reach this node.</summary>
    internal bool FindsMembers =>
        Members.Count == 0 && Membership is null && (Contacts.Length > 0 || PeerEndpoint is { Port: > 0 });

    internal int OwnPort => PeerEndpoint is { Port: > 0 } endpoint ? endpoint.Port : Dns?.Port ?? UsualPort;

    /// <summary>Adds a group, or changes one that is there.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="configure">What differs from the defaults, or from what the group is so far.</param>
    public PinyonOptions AddGroup(string name, Action<GroupOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        int place = 0;
        while (place < Groups.Count && !string.Equals(Groups[place]?.Name, name, StringComparison.Ordinal)) place++;
        if (place == Groups.Count) Groups.Add(new GroupOptions { Name = name });
        configure?.Invoke(Groups[place]);
        return this;
    }

    /// <summary>How this node proves that it is a member; null: it does not.</summary>
    internal PeerIdentity? CreateIdentity(ILoggerFactory loggers, TimeProvider time) =>
        PeerSecretFile is { } secret ? PeerIdentity.FromSecret(Name, secret, loggers, time)
        : PeerCertificate is { } files ? PeerIdentity.FromCertificate(Name, files, loggers, time)
        : null;

    /// <summary>The members as a source: the list, or this node alone.</summary>
    internal IMembershipProvider ListedMembers() =>
        new StaticMembership(Members.Count > 0 ? Members : [new Member(Name, $"127.0.0.1:{OwnPort}")]);

    /// <summary>The same, for the node.</summary>
    internal PinyonNodeOptions ToNodeOptions(IMembershipProvider membership, IPeerTransport transport) => new()
    {
        Name = Name,
        Membership = membership,
        Transport = transport,
        MemoryBytes = MemoryBytes,
        RequestTimeout = RequestTimeout,
        MigrationBytesPerSecond = MigrationBytesPerSecond,
        Groups = Groups.Count > 0 ? [.. Groups] : _defaults.Groups,
    };
}
