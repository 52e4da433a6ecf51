using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The arrows between the rooms of the house: what each folder of <c>src</c> may know.</summary>
public sealed class RoomTests
{
    // A room that is not built yet has its row already. A new room needs one.
    private static readonly RoomRule[] Rooms =
    [
        // The engine: pages carry entries, the index finds them, policies order them, shards put it all together.
        new("Pinyon.Store", "Pinyon.Store.*"),
        new("Pinyon.Store.Pages", Store),
        new("Pinyon.Store.Entries", Store, Pages),
        new("Pinyon.Store.Index", Store, Pages, StoredEntries),
        new("Pinyon.Store.Eviction", Pages, StoredEntries),
        new("Pinyon.Store.Expiration", Pages, StoredEntries),
        new("Pinyon.Store.Observation", Index, Eviction),
        new("Pinyon.Store.Budget", Store, Pages, StoredEntries, Index, Eviction, Expiration, StoreObservation),
        new("Pinyon.Store.Removals", Store, Pages, StoredEntries, Index, Eviction, "Pinyon.Store.Budget"),
        new("Pinyon.Store.Shards", "Pinyon.Store.*"),

        // The library, from what knows nothing to what puts everything together.
        new("Pinyon.Versions"),
        new("Pinyon.Text"),
        new("Pinyon.Blocking", Face),
        new("Pinyon.Observation", Face, Budget, $"{Gossip}.GossipStatistics", "Pinyon.Store.StoreStatistics"),
        new("Pinyon.Membership", Observation, Text),
        new("Pinyon.Membership.Dns", Membership, Observation),
        new(Gossip, Membership, GossipMessages, Observation, "Pinyon.Routing.MemberHash"),
        new(GossipMessages, Membership),
        new("Pinyon.Routing",
            "Pinyon.Membership.Member", "Pinyon.Membership.MembershipSnapshot", "Pinyon.Membership.HostPort"),
        new("Pinyon.Peers", Face, Membership, Versions, "Pinyon.Peers.*", "Pinyon.Store.Condition"),
        new("Pinyon.Peers.Budget", Observation),
        new("Pinyon.Peers.Batches", Face, Peers),
        new("Pinyon.Peers.Details", "Pinyon.Membership.Member"),
        new("Pinyon.Loading", Face, Store, Versions, Observation, Text),
        new("Pinyon.Entries",
            Face, Store, Versions, Observation, Loading, Text,
            "Pinyon.Routing.KeySlot", "Pinyon.Routing.SlotSet", "Pinyon.Routing.MemberHash"),
        new(Loans, Face, Store, Versions, Entries),
        new("Pinyon.Cluster",
            Face, Membership, Routing, "Pinyon.Peers.*", Floors, Leases, Slots, Versions, Observation),
        new(Floors, "Pinyon.Peers.Details"),
        new("Pinyon.Cluster.Leases", Peers, Versions, Observation),
        new("Pinyon.Cluster.Slots", Face, Routing, Peers, Versions, "Pinyon.Membership.Member"),
        new(Handoff, Face, Cluster, Slots, Membership, Routing, Peers, Versions, Observation),
        new("Pinyon.Copies",
            Face, Store, Cluster, Leases, Membership, Routing, "Pinyon.Peers.*", Entries, Loading, Versions,
            Observation),
        new("Pinyon.Replicas",
            Face, Store, Cluster, Slots, Handoff, Membership, Routing, "Pinyon.Peers.*", Entries, Loans, Loading,
            Versions, Observation),
        new("Pinyon.Groups",
            Face, Store, Cluster, Floors, Leases, Slots, Handoff, "Pinyon.Copies", "Pinyon.Replicas", Membership,
            Routing, "Pinyon.Peers.*", Entries, Loans, Loading, Versions, Observation, Text, "Pinyon.Groups.Calls",
            "Pinyon.Groups.Owned"),
        new("Pinyon.Groups.Calls",
            Face, Store, Cluster, Leases, "Pinyon.Copies", Membership, "Pinyon.Peers.*", Versions, Observation),
        new("Pinyon.Groups.Owned",
            Face, Store, Eviction, Cluster, Floors, Slots, "Pinyon.Copies", "Pinyon.Replicas", Membership, Routing,
            "Pinyon.Peers.*", Entries, Loans, Loading, Versions, Observation),
        new("Pinyon", "Pinyon.*"),

        // How members talk: frames are what lanes and bulk carry, and the port serves both.
        new("Pinyon.Peering",
            "Pinyon.Peering.*", Face, Membership, Gossip, GossipMessages, Peers, Budget, Observation,
            "Pinyon.Store.Condition"),
        new("Pinyon.Peering.Frames", Face, Membership, Peers, "Pinyon.Peers.Details", "Pinyon.Store.Condition"),
        new("Pinyon.Peering.Lanes",
            "Pinyon.Blocking",
            "Pinyon.Peering", "Pinyon.Peering.Frames", Membership, Peers, "Pinyon.Peers.Details", Budget, Observation),
        new("Pinyon.Peering.Lanes.Serving",
            "Pinyon.Peering.Lanes", "Pinyon.Peering.Frames", Peers, "Pinyon.Peers.Details", Budget, Observation),
        new("Pinyon.Peering.Lanes.Sockets",
            "Pinyon.Peering", "Pinyon.Peering.Identity", "Pinyon.Peering.Lanes", "Pinyon.Peering.Lanes.Serving", Face,
            Membership, Peers, "Pinyon.Peers.Details", Observation),
        new("Pinyon.Peering.Bulk",
            "Pinyon.Peering", "Pinyon.Peering.Frames", "Pinyon.Peering.Lanes.Serving", "Pinyon.Peering.Wire",
            Face, Membership, Peers, Budget),
        new("Pinyon.Peering.Port",
            "Pinyon.Peering", "Pinyon.Peering.Bulk", "Pinyon.Peering.Identity",
            "Pinyon.Peering.Lanes",
            "Pinyon.Peering.Lanes.Serving", "Pinyon.Peering.Lanes.Sockets", "Pinyon.Peering.Wire", Membership, Peers,
            Observation),
        new("Pinyon.Peering.Identity", Observation),
        new("Pinyon.Peering.Gossip",
            "Pinyon.Peering", "Pinyon.Peering.Identity", "Pinyon.Peering.Lanes", "Pinyon.Peers.Details", Membership,
            Gossip, GossipMessages),
        new("Pinyon.Peering.Wire"),

        // Hosts and tools.
        new("Pinyon.AspNetCore.Monitoring", Face, Observation),
        new("Pinyon.AspNetCore.Dashboard",
            Face, Store, Cluster, Membership, Routing, Observation, "Pinyon.Groups.GroupOwner",
            "Pinyon.AspNetCore.Monitoring"),
        new("Pinyon.AspNetCore",
            Face, Membership, Gossip, Peers, Budget, Observation, Text, Eviction, "Pinyon.Peering", "Pinyon.Peering.*",
            "Pinyon.AspNetCore.*", "Pinyon.Store.EntryStore"),
        new("Pinyon.AspNetCore.Configuration",
            Face, Membership, Text, Eviction, "Pinyon.AspNetCore", "Pinyon.Peering", "Pinyon.Store.EntryStore",
            "Pinyon.AspNetCore.Directories", Hybrid),
        new("Pinyon.AspNetCore.Directories", Membership),
        new("Pinyon.AspNetCore.Hosting",
            Face, Membership, Gossip, Peers, "Pinyon.AspNetCore", "Pinyon.AspNetCore.Configuration", "Pinyon.Peering",
            "Pinyon.AspNetCore.Directories", "Pinyon.Membership.Dns"),
        new("Pinyon.Etcd",
            Membership, "Pinyon.Etcd.Wire", "Pinyon.AspNetCore", "Pinyon.AspNetCore.Directories",
            "Pinyon.AspNetCore.Configuration.SectionReader", "Pinyon.Observation.QuietLogger"),
        new("Pinyon.Etcd.Wire"),
        new("Pinyon.AspNetCore.Distributed",
            Face, Serialization, "Pinyon.Groups.SecondLevel", "Pinyon.Blocking", "Pinyon.AspNetCore.PinyonOptions",
            "Pinyon.AspNetCore.Hosting.NodeServices"),
        new("Pinyon.FusionCache",
            Face, "Pinyon.AspNetCore.Distributed", "Pinyon.Blocking", "Pinyon.Groups.Channels",
            Serialization, "Pinyon.Peers.Deadline", "Pinyon.AspNetCore.Hosting.NodeServices"),
        new("Pinyon.Cli"),
        new("Pinyon.Aspire"),
        new("Pinyon.Testing",
            Face, Membership, Peers, Observation, "Pinyon.AspNetCore", "Pinyon.AspNetCore.Directories",
            "Pinyon.AspNetCore.Hosting.NodeKey", "Pinyon.Peering", "Pinyon.Testing.InProcess"),
        new("Pinyon.Testing.InProcess",
            Face, Membership, "Pinyon.Peers.*", "Pinyon.Peering", "Pinyon.Peering.Bulk", "Pinyon.Peering.Frames"),

        // Objects: options and events, the two levels, and the calls that use them.
        new(Serialization, Face, Peers, Text, "Pinyon.Entries.TagList", "Pinyon.Routing.MemberHash"),
        new("Pinyon.AspNetCore.Typed", Face, Serialization),
        new(Hybrid, Face, Observation, Versions),
        new($"{Hybrid}.Levels",
            Face, Hybrid, Serialization, Entries, Peers, Text, Versions, "Pinyon.Cluster.NodeContext",
            "Pinyon.Copies.CopyPermit", "Pinyon.Groups.SecondLevel"),
        new($"{Hybrid}.Calls",
            Face, Hybrid, $"{Hybrid}.Levels", Serialization, Observation, "Pinyon.Peers.*", Text, Versions,
            "Pinyon.Cluster.NodeContext", "Pinyon.Entries.TagList", "Pinyon.Groups.SecondLevel",
            "Pinyon.Groups.Owned.LoadRights", Loading, "Pinyon.Store.Condition"),

        // The server: a front end knows the keyspace, and none knows another.
        new("Pinyon.Server", "Pinyon.*"),
        new("Pinyon.Server.Access", "Pinyon.Peering.Identity", "Pinyon.Server.Configuration.Values"),
        new("Pinyon.Server.Http", Server, Face, "Pinyon.Server.Access", "Pinyon.Server.Http.*"),
        new("Pinyon.Server.Http.Answers",
            Server, Face, "Pinyon.Server.Access", "Pinyon.Server.Http.Limits", "Pinyon.Server.Http.Requests"),
        new("Pinyon.Server.Http.Requests", Server, Face),
        new("Pinyon.Server.Logging", "Pinyon.Server.Printable"),
        new("Pinyon.Server.Shell", Server, Face, Membership),
        new("Pinyon.Server.Http.Limits", Server, Face),
        new("Pinyon.Server.Grpc", Server, Face),
        new("Pinyon.Server.Supervision"),
        new("Pinyon.Server.Telemetry",
            Face, Observation, "Pinyon.AspNetCore.Dashboard", "Pinyon.AspNetCore.Monitoring", "Pinyon.Server.Access",
            "Pinyon.Server.Http", "Pinyon.Server.Configuration.OtlpOptions"),
        new("Pinyon.Server.Resp", Server, Face),
        new("Pinyon.Server.Admin",
            $"{Gossip}.GossipStatistics",
            Server, Face, "Pinyon.Server.Access", "Pinyon.Membership.Member", "Pinyon.Peers.Budget",
            "Pinyon.Store.StoreStatistics", "Pinyon.Server.Http.Answers", "Pinyon.Server.Http.Requests"),
        new("Pinyon.Server.Configuration",
            "Pinyon.Server.Configuration.Sources",
            Face, Membership, Store, Eviction, Text, "Pinyon.Server.Access", "Pinyon.Server.Loaders",
            "Pinyon.Server.Configuration.Values", "Pinyon.Server.Configuration.Table",
            "Pinyon.Server.Configuration.Groups", "Pinyon.Server.Loaders.Sql",
            "Pinyon.AspNetCore.PinyonOptions", "Pinyon.Etcd.EtcdOptions",
            "Pinyon.AspNetCore.Configuration",
            "Pinyon.Peering.PeerCertificateFiles"),
        new("Pinyon.Server.Configuration.Sources",
            "Pinyon.Server.Configuration.Table", "Pinyon.Server.Configuration.Values",
            "Pinyon.Server.Configuration.Groups"),
        new("Pinyon.Server.Configuration.Table",
            Membership, Eviction, "Pinyon.Server.Configuration.Groups", "Pinyon.Server.Configuration.Values"),
        new("Pinyon.Server.Configuration.Groups",
            Face, Store, Eviction, Text, "Pinyon.Server.Configuration.Values", "Pinyon.Server.Loaders.OriginTemplate",
            "Pinyon.Server.Loaders.Sql"),
        new("Pinyon.Server.Configuration.Values",
            Face, Membership, Text,
            "Pinyon.Server.Loaders.LinuxFile", "Pinyon.AspNetCore.Configuration.MemberAddresses",
            "Pinyon.Peering.PeerCertificateFiles"),
        new("Pinyon.Server.Loaders", Face, Eviction, "Pinyon.Server.Configuration"),
        new("Pinyon.Server.Loaders.Sql", Face),
        new("Pinyon.Server.Membership",
            Membership, "Pinyon.Server.Configuration.Table", "Pinyon.Server.Configuration.Values"),
    ];

    private const string Store = "Pinyon.Store";
    private const string Pages = "Pinyon.Store.Pages";
    private const string StoredEntries = "Pinyon.Store.Entries";
    private const string Index = "Pinyon.Store.Index";
    private const string Eviction = "Pinyon.Store.Eviction";
    private const string Expiration = "Pinyon.Store.Expiration";
    private const string StoreObservation = "Pinyon.Store.Observation";
    private const string Face = "Pinyon";
    private const string Routing = "Pinyon.Routing";
    private const string Membership = "Pinyon.Membership";
    private const string Gossip = "Pinyon.Membership.Gossip";
    private const string GossipMessages = "Pinyon.Membership.Gossip.Messages";
    private const string Cluster = "Pinyon.Cluster";
    private const string Floors = "Pinyon.Cluster.Floors";
    private const string Leases = "Pinyon.Cluster.Leases";
    private const string Slots = "Pinyon.Cluster.Slots";
    private const string Handoff = "Pinyon.Handoff";
    private const string Text = "Pinyon.Text";
    private const string Peers = "Pinyon.Peers";
    private const string Budget = "Pinyon.Peers.Budget";
    private const string Entries = "Pinyon.Entries";
    private const string Loans = "Pinyon.Entries.Loans";
    private const string Loading = "Pinyon.Loading";
    private const string Versions = "Pinyon.Versions";
    private const string Observation = "Pinyon.Observation";
    private const string Hybrid = "Pinyon.AspNetCore.Hybrid";
    private const string Serialization = "Pinyon.AspNetCore.Serialization";
    private const string Server = "Pinyon.Server";

    [Fact]
    public void Product_EveryRoom_KnowsOnlyWhatItMay() =>
        Rooms.SelectMany(room => room.Faults(ProductUsages.All))
            .ShouldBeOnly(KnownFaults.Read("Arrows/Known.txt"));

    [Fact]
    public void Product_EveryRoom_HasItsRow() =>
        SourceTree.Current.Product
            .SelectMany(file => file.Syntax.GetRoot().DescendantNodes().OfType<BaseNamespaceDeclarationSyntax>())
            .Select(space => space.Name.ToString())
            .Distinct(StringComparer.Ordinal)
            .Except(Rooms.Select(room => room.Room), StringComparer.Ordinal)
            .Select(room => $"{room} has no rule: a new room needs its row in this table")
            .ShouldBeNone();

    [Fact]
    public void Rooms_EachOfThem_HasOneRow() =>
        Rooms.Select(room => room.Room).ShouldBeUnique();

    [Theory]
    [InlineData("Pinyon.B.Two", false)]
    [InlineData("Pinyon.B", false)]
    [InlineData("Pinyon.*", false)]
    [InlineData("Pinyon", true)]
    [InlineData("Pinyon.B.Other", true)]
    public void Faults_RoomThatKnowsAnother_IsNamedUnlessGranted(string granted, bool isFault)
    {
        Usage usage = new("A.cs:1", new TypeName("Pinyon.A", "One"), new TypeName("Pinyon.B", "Two"));

        string[] faults = [.. new RoomRule("Pinyon.A", granted).Faults([usage, usage])];

        faults.ShouldBe(isFault ? ["Pinyon.A ► Pinyon.B: A.cs:1, Pinyon.A.One may not know Pinyon.B.Two"] : []);
    }
}
