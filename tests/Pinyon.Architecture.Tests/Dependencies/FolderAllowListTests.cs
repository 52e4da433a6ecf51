using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks each folder of <c>src</c> against the list of folders and types that it may use.</summary>
public sealed class FolderAllowListTests
{
    // A new folder needs a row. A few planned folders already have one.
    private static readonly FolderAllowList[] Folders =
    [
        // The storage engine, from the allocator up to the shards.
        new("Pinyon.Store", "Pinyon.Store.*"),
        new("Pinyon.Store.Pages", Store),
        new("Pinyon.Store.Entries", Store, Pages),
        new("Pinyon.Store.Index", Store, Pages, StoredEntries),
        new("Pinyon.Store.Eviction", Pages, StoredEntries, AccessFrequency),
        new("Pinyon.Store.Expiration", Pages, StoredEntries),
        new("Pinyon.Store.Tracking", Index, Eviction),
        new("Pinyon.Store.Budget", Store, Pages, StoredEntries, Index, Eviction, Expiration, Tracking),
        new("Pinyon.Store.Removals", Store, Pages, StoredEntries, Index, Eviction, "Pinyon.Store.Budget"),
        new("Pinyon.Store.Shards", "Pinyon.Store.*"),

        // The core library, from the lowest layer to the highest.
        new("Pinyon.Timing"),
        new("Pinyon.Text"),
        new("Pinyon.Blocking", Root),
        new("Pinyon.Diagnostics", Root, Budget, $"{Gossip}.GossipStatistics", "Pinyon.Store.StoreStatistics"),
        new("Pinyon.Membership", Diagnostics, Text),
        new("Pinyon.Membership.Dns", Membership, Diagnostics, "Pinyon.Blocking"),
        new(Gossip, Membership, GossipMessages, Diagnostics, Timing, "Pinyon.Routing.MemberHash", "Pinyon.Blocking"),
        new(GossipMessages, Membership),
        new("Pinyon.Routing",
            "Pinyon.Membership.Member", "Pinyon.Membership.MembershipSnapshot", "Pinyon.Membership.HostPort"),
        new(Messages,
            Root, Membership, Timing, Budget, "Pinyon.Routing.SlotSet", "Pinyon.Routing.ReplicaSlots",
            "Pinyon.Store.Condition", AccessFrequency),
        new(Budget, Diagnostics),
        new(Loading, Root, Store, Timing, Diagnostics, Text),
        new(LoadLeases, Root, Store, Cluster, Entries, Routing, Messages, Timing, Diagnostics),
        new(Entries,
            Root, Store, Timing, Diagnostics, Loading, Text,
            "Pinyon.Routing.KeySlot", "Pinyon.Routing.SlotSet", "Pinyon.Routing.MemberHash"),
        new(LargeValues, Root, Store, Timing, Entries, Diagnostics),
        new(Transactions, Root, Store, Entries, LargeValues, Messages, Timing, Diagnostics),
        new(Snapshots, Root, Store, Transactions, Entries, Loading, Messages, Timing),
        new(Cluster,
            "Pinyon.Transactions.ProcedureTable",
            Root, Membership, Routing, Messages, Budget, Watermarks, ReadLeases, Slots, Timing, Diagnostics),
        new(Watermarks, Messages),
        new(Slots, Root, Routing, Timing, "Pinyon.Membership.Member"),
        new(NearCaching,
            Root, Store, Cluster, ReadLeases, Membership, Routing, Messages, Budget, Entries, Loading, Timing,
            Diagnostics),
        new(ReadLeases, Messages, Timing, Diagnostics),
        new(Replication,
            Root, Store, Cluster, Slots, Membership, Routing, Messages, Budget, Entries, LargeValues,
            Loading, Transactions, Timing, Diagnostics, $"{ReadLeases}.ReadLeaseGrantor"),
        new(Migration,
            Root, Cluster, Slots, Replication, Membership, Routing, Messages, Timing, Diagnostics,
            "Pinyon.Entries.ExpirationPolicy"),
        new(Operations,
            Transactions,
            Root, Store, Eviction, Cluster, Watermarks, Slots, NearCaching, ReadLeases, Replication,
            Membership, Routing, Messages, Budget, Entries, LargeValues, Loading, LoadLeases, Timing, Diagnostics),
        new(Requests,
            Root, Store, Cluster, Slots, NearCaching, ReadLeases, Replication, Operations, Membership, Routing,
            Messages, Budget, Entries, LargeValues, Loading, LoadLeases, Timing, Diagnostics, Text),
        new(PubSub, Root, Cluster, Requests, Messages, Budget, Timing, "Pinyon.Membership.Member"),
        new(KeyEvents,
            Root, Store, Cluster, NearCaching, ReadLeases, Operations, PubSub, Routing, Messages, Entries, Timing,
            Diagnostics, "Pinyon.Membership.Member"),
        new("Pinyon.Groups",
            Root, Eviction, Cluster, Watermarks, Slots, Replication, Operations, Membership, Messages, Timing,
            Diagnostics, Text, EvictionScope, "Pinyon.Routing.ReplicaSlots"),
        new(Reports,
            Root, Store, Cluster, Slots, Replication, Migration, Operations, Membership, Routing, Messages, Budget,
            Timing, Diagnostics, Text, "Pinyon.Groups"),
        new("Pinyon.Operations.Inbound",
            "Pinyon.Groups", $"{Reports}.MemberReporter",
            Root, Store, Cluster, Watermarks, Slots, Migration, NearCaching, ReadLeases, Operations, Membership,
            Routing, Messages, Budget, Entries, LargeValues, Loading, LoadLeases, Timing, Diagnostics,
            "Pinyon.Requests.Broadcaster", "Pinyon.Requests.FallbackProber", PubSub, KeyEvents),
        new("Pinyon", "Pinyon.*"),

        // The peer transport. Peer connections and bulk connections share the codecs and the port.
        new("Pinyon.Peering",
            "Pinyon.Peering.*", Root, Timing, Membership, Gossip, GossipMessages, Messages, Budget, Diagnostics,
            "Pinyon.Store.Condition"),
        new("Pinyon.Peering.Codecs",
            Root, Membership, Messages, "Pinyon.Routing.SlotSet", "Pinyon.Routing.ReplicaSlots",
            "Pinyon.Store.Condition", "Pinyon.Store.PatchRanges", AccessFrequency),
        new("Pinyon.Peering.Connections",
            "Pinyon.Blocking", "Pinyon.Routing.MemberHash",
            "Pinyon.Peering", "Pinyon.Peering.Codecs", Membership, Messages, Budget, Diagnostics),
        new("Pinyon.Peering.Connections.Serving",
            "Pinyon.MemoryPlan",
            "Pinyon.Peering.Connections", "Pinyon.Peering.Codecs", Messages, Budget, Diagnostics),
        new("Pinyon.Peering.Connections.Sockets",
            "Pinyon.Peering", "Pinyon.Peering.Identity", "Pinyon.Peering.Connections",
            "Pinyon.Peering.Connections.Serving", Root,
            Membership, Messages, Diagnostics),
        new("Pinyon.Peering.Bulk",
            "Pinyon.Peering", "Pinyon.Peering.Codecs", "Pinyon.Peering.Connections.Serving", "Pinyon.Peering.Wire",
            "Pinyon.Peering.Connections", Root, Membership, Messages, Budget),
        new("Pinyon.Peering.Port",
            "Pinyon.Peering", "Pinyon.Peering.Bulk", "Pinyon.Peering.Identity",
            "Pinyon.Peering.Connections",
            "Pinyon.Peering.Connections.Serving", "Pinyon.Peering.Connections.Sockets", "Pinyon.Peering.Wire",
            Membership, Messages,
            Diagnostics),
        new("Pinyon.Peering.Identity", Diagnostics, $"{Membership}.PeerCertificateException"),
        new("Pinyon.Peering.Gossip",
            "Pinyon.Peering", "Pinyon.Peering.Identity", "Pinyon.Peering.Connections", Messages, Membership,
            Gossip, GossipMessages),
        new("Pinyon.Peering.Wire"),

        // Hosts and tools.
        new("Pinyon.AspNetCore.Monitoring", Root, Diagnostics, Reports),
        new("Pinyon.AspNetCore.Dashboard",
            Root, Cluster, Membership, Routing, Reports, "Pinyon.AspNetCore.Monitoring"),
        new("Pinyon.AspNetCore",
            Root, Membership, Gossip, Messages, Budget, Diagnostics, Text, Eviction, "Pinyon.Peering",
            "Pinyon.Peering.*",
            "Pinyon.AspNetCore.*", "Pinyon.Store.EntryStore"),
        new("Pinyon.AspNetCore.Configuration",
            Root, Membership, Text, Eviction, "Pinyon.AspNetCore", "Pinyon.Peering", "Pinyon.Store.EntryStore",
            "Pinyon.AspNetCore.Discovery", Hybrid, EvictionScope),
        new("Pinyon.AspNetCore.Discovery", Membership),
        new("Pinyon.AspNetCore.Hosting",
            Root, Membership, Gossip, Messages, "Pinyon.AspNetCore", "Pinyon.AspNetCore.Configuration",
            "Pinyon.Peering", "Pinyon.Peering.Connections.ClusterVerifier", "Pinyon.Diagnostics.ForeignNodeLog",
            "Pinyon.AspNetCore.Discovery", "Pinyon.Membership.Dns", "Pinyon.Blocking", Timing, Reports,
            "Pinyon.AspNetCore.Monitoring.NodeHealthCheck"),
        new("Pinyon.Etcd",
            Membership, Text, "Pinyon.Etcd.Wire", "Pinyon.AspNetCore", "Pinyon.AspNetCore.Discovery",
            "Pinyon.AspNetCore.Configuration", "Pinyon.Diagnostics.NonThrowingLogger", "Pinyon.Blocking"),
        new("Pinyon.Etcd.Wire"),
        new("Pinyon.AspNetCore.Distributed",
            Root, Serialization, "Pinyon.Requests.L2Cache", "Pinyon.Blocking", "Pinyon.AspNetCore.PinyonOptions",
            "Pinyon.AspNetCore.Hosting.NodeServiceProviderExtensions"),
        new("Pinyon.FusionCache",
            Root, "Pinyon.AspNetCore.Distributed", "Pinyon.Blocking", $"{PubSub}.PubSubService",
            Serialization, "Pinyon.Messages.Deadline", "Pinyon.AspNetCore.Hosting.NodeServiceProviderExtensions"),
        new("Pinyon.Aspire"),
        new("Pinyon.Testing",
            Root, Membership, Messages, Diagnostics, "Pinyon.AspNetCore", "Pinyon.AspNetCore.Discovery",
            "Pinyon.AspNetCore.Hosting.NodeServiceKey", "Pinyon.Peering", "Pinyon.Testing.InProcess"),
        new("Pinyon.Testing.InProcess",
            Root, Membership, "Pinyon.Messages.*", "Pinyon.Peering", "Pinyon.Peering.Bulk", "Pinyon.Peering.Codecs",
            "Pinyon.Timing.IVirtualTime"),

        // Object caching: serialization, typed groups and HybridCache.
        new(Serialization, Root, Messages, Text, "Pinyon.Entries.TagList", "Pinyon.Routing.MemberHash"),
        new("Pinyon.AspNetCore.Typed", Root, Serialization, Diagnostics),
        new(Hybrid, Root, Diagnostics, Timing),
        new($"{Hybrid}.Batching",
            Root, Messages, "Pinyon.Cluster.NodeContext", "Pinyon.NearCaching.EntryChangeToken",
            "Pinyon.Requests.L2Cache", "Pinyon.Requests.L2Result"),
        new($"{Hybrid}.Tiers",
            Root, Hybrid, Serialization, Entries, Messages, Text, Timing, "Pinyon.Cluster.NodeContext",
            "Pinyon.NearCaching.EntryChangeToken", "Pinyon.Requests.L2Cache", $"{Hybrid}.Batching"),
        new($"{Hybrid}.Calls",
            Root, Hybrid, $"{Hybrid}.Tiers", Serialization, Diagnostics, "Pinyon.Messages.*", Text, Timing,
            "Pinyon.Cluster.NodeContext", "Pinyon.Entries.TagList", "Pinyon.Requests.L2Cache",
            LoadLeases, Loading, "Pinyon.Store.Condition", $"{Hybrid}.Batching"),

        // The Redis front end, from the codec up to the command families.
        new(RespCodec),
        new(RespConnections, Root, RespCodec, $"{Messages}.Budget", $"{Messages}.PeerTransaction"),
        new("Pinyon.Resp.Transport", RespConnections, "Pinyon.Messages.WriteCoalescer"),
        new(RespKeyspaces,
            Root, Store, Entries, Messages, Requests, Timing, Transactions, Snapshots, RespCodec, RespConnections),
        new("Pinyon.Resp.Collections", Root, Store, Transactions, RespKeyspaces),
        new(RespPubSub,
            Root, PubSub, $"{Messages}.SubscriptionKind", KeyEvents, RespCodec, RespConnections, RespKeyspaces),
        new("Pinyon.Resp.Tracking",
            Root, KeyEvents, Messages, Requests, Transactions, RespCodec, RespConnections, RespKeyspaces,
            "Pinyon.Operations.LocalGroup", "Pinyon.Groups.DatabaseTable",
            "Pinyon.Membership.Member"),
        new("Pinyon.Resp.Execution",
            RespPubSub, "Pinyon.Resp.Tracking", "Pinyon.Resp.Monitoring.CommandMonitor",
            "Pinyon.Resp.Cluster.ClusterRedirector",
            Root, Store, Entries, Messages, Requests, Transactions, RespCodec, RespConnections, RespKeyspaces,
            "Pinyon.Cluster.ClusterView", "Pinyon.Cluster.MemberLink"),
        new("Pinyon.Resp.Scripting.Lua", RespCodec),
        new("Pinyon.Resp.Scripting",
            Root, Store, Cluster, Messages, PubSub, Requests, Timing, Transactions, RespCodec, RespConnections,
            RespKeyspaces, "Pinyon.Resp.Execution", "Pinyon.Resp.Scripting.Lua", "Pinyon.Resp.Tracking.TrackingClient",
            "Pinyon.Membership.Member"),
        new("Pinyon.Resp.Commands",
            "Pinyon.Resp.Scripting", "Pinyon.Resp.Scripting.Lua", "Pinyon.Resp.Execution.ValueReplies",
            PubSub, KeyEvents, RespPubSub, "Pinyon.Resp.Tracking", $"{Messages}.PeerItem",
            $"{Messages}.SubscriptionKind", "Pinyon.Resp.Collections",
            Root, Entries, Loading, Requests, Timing, Transactions, Snapshots, "Pinyon.Groups.DatabaseTable",
            RespCodec, RespConnections, RespKeyspaces, "Pinyon.Resp.Transactions", Eviction, EvictionScope,
            Reports, "Pinyon.Resp.Cluster", "Pinyon.Resp.Monitoring", "Pinyon.Routing.KeySlot",
            "Pinyon.Membership.Member", "Pinyon.Membership.HostPort", "Pinyon.Store.StoreStatistics"),
        new("Pinyon.Resp.Cluster",
            Root, Cluster, Membership, Reports, Routing, Timing, RespCodec, RespConnections),
        new("Pinyon.Resp.Monitoring",
            Root, Reports, RespCodec, RespConnections, $"{Operations}.LocalGroup", "Pinyon.Store.StoreStatistics",
            "Pinyon.PubSub"),
        new("Pinyon.Resp.Transactions",
            Root, Messages, Requests, Transactions, RespCodec, RespConnections, RespKeyspaces, "Pinyon.Resp.Execution",
            "Pinyon.Resp.Tracking.TrackingClient"),
        new("Pinyon.Resp", Root, KeyEvents, Reports, Timing, Transactions, "Pinyon.Resp.*"),

        // The pinyon command. Commands use the client and the output, and do not use each other.
        new(Cli, "Pinyon.Cli.*", Text),
        new(CliClient, Cli, RestContracts, Text),
        new(CliOutput),
        new("Pinyon.Cli.Keys", Cli, CliClient, CliOutput, RestContracts),
        new("Pinyon.Cli.Members", Cli, CliClient, CliOutput, RestContracts, Text),
        new("Pinyon.Cli.Top", Cli, CliClient, CliOutput, RestContracts, "Pinyon.Cli.Members.MemberText"),
        new("Pinyon.Cli.Leave", Cli, CliClient, CliOutput, RestContracts, "Pinyon.Cli.Members.MemberText"),
        new("Pinyon.Cli.Doctor", Cli, CliClient, CliOutput, RestContracts, "Pinyon.Cli.Doctor.Checks"),
        new("Pinyon.Cli.Doctor.Checks", RestContracts, Text, $"{CliOutput}.Format", "Pinyon.Cli.Members.MemberText"),
        new("Pinyon.Cli.Dumps", Cli, CliClient, CliOutput, RestContracts, Text),

        // The server. Front ends use the keyspace, and do not use each other.
        new("Pinyon.Server", "Pinyon.*"),
        new("Pinyon.Server.Access",
            Membership, Text, "Pinyon.Server.Keyspace", "Pinyon.PinyonNode", "Pinyon.CacheGroup",
            "Pinyon.DatabaseNames",
            "Pinyon.Peering.Identity", "Pinyon.Server.Configuration.Values", "Pinyon.AspNetCore.Configuration.Parsed"),
        new("Pinyon.Server.Http",
            Server, Root, Api, "Pinyon.Server.Access", "Pinyon.Server.Http.*",
            "Pinyon.AspNetCore.Dashboard.CrossSiteDetector"),
        new("Pinyon.Server.Compatibility", Server, Root, "Pinyon.Server.Access", "Pinyon.Server.Http.*"),
        new("Pinyon.Server.Http.Responses",
            Server, Root, Api, RestContracts, "Pinyon.Server.Http.Limits", "Pinyon.Server.Http.Requests"),
        new("Pinyon.Server.Http.Requests", Server, Root, Api, "Pinyon.Server.Access"),
        new(Api, Root, Text, "Pinyon.Entries.TagList", "Pinyon.Loading.LoadResultValidator"),
        new("Pinyon.Server.Rest", Server, Root, Api, "Pinyon.Server.Access", "Pinyon.Server.Http.*", RestContracts),
        new(RestContracts),
        new("Pinyon.Server.Rest.Cluster",
            Server, Root, Api, Reports, Membership, "Pinyon.Server.Access", "Pinyon.Server.Rest", RestContracts),
        new("Pinyon.Server.Rest.Data",
            Server, Root, Api, "Pinyon.Membership.Member", "Pinyon.Server.Access", "Pinyon.Server.Http.*",
            "Pinyon.Server.Rest", RestContracts, "Pinyon.Resp.Commands.TypeNames"),
        new("Pinyon.Server.Rest.OpenApi",
            Api, "Pinyon.Server.Access", "Pinyon.Server.Http.Responses", "Pinyon.Server.Rest", RestContracts),
        new("Pinyon.Server.Logging", "Pinyon.Server.ControlCharacters"),
        new("Pinyon.Server.Shell", Server, Root, Membership, "Pinyon.Server.Access"),
        new("Pinyon.Server.Http.Limits", Server, Root, Budget, "Pinyon.Store.StoreOptions"),
        new("Pinyon.Server.Grpc",
            Server, Root, Api, "Pinyon.V1", "Pinyon.Reports", "Pinyon.Membership.Member", "Pinyon.Membership.HostPort",
            "Pinyon.Server.Access", "Pinyon.Server.Grpc.Calls", "Pinyon.Server.Http.Limits",
            "Pinyon.Server.Telemetry.RequestTracing", "Pinyon.AspNetCore.Monitoring", "Pinyon.Peering.Port"),
        new("Pinyon.Server.Grpc.Calls",
            Api, "Pinyon.Server.Access", "Pinyon.Server.Http.Limits", "Pinyon.Peering.Port"),
        new("Pinyon.V1"),
        new("Pinyon.Server.Supervision"),
        new("Pinyon.Server.Telemetry",
            Root, Diagnostics, "Pinyon.AspNetCore.Dashboard", "Pinyon.AspNetCore.Monitoring", "Pinyon.Server.Access",
            "Pinyon.Server.Http", "Pinyon.Server.Configuration.OtlpOptions"),
        new("Pinyon.Server.Resp",
            KeyEvents, "Pinyon.AspNetCore.PinyonOptions",
            Root, Diagnostics, "Pinyon.Blocking", "Pinyon.Membership.Member", "Pinyon.Resp.*", "Pinyon.Server.Access",
            "Pinyon.Server.Configuration.*", "Pinyon.Server.Http.Limits", "Pinyon.Membership.HostPort"),
        new("Pinyon.Server.Admin",
            $"{Gossip}.GossipStatistics", $"{RespConnections}.RespStatistics",
            Server, Root, "Pinyon.Server.Access", "Pinyon.Membership.Member", "Pinyon.Messages.Budget",
            "Pinyon.Store.StoreStatistics", "Pinyon.Server.Http.Responses", "Pinyon.Server.Http.Requests"),
        new("Pinyon.Server.Configuration",
            $"{KeyEvents}.KeyspaceEventClasses",
            Root, Membership, Store, Eviction, Text, "Pinyon.Server.Access", "Pinyon.Server.Loaders",
            "Pinyon.Server.Loaders.Sql", "Pinyon.Server.Configuration.Values", "Pinyon.AspNetCore.PinyonOptions",
            "Pinyon.AspNetCore.Configuration", "Pinyon.AspNetCore.Discovery",
            "Pinyon.Etcd.EtcdDiscoveryOptions", "Pinyon.Etcd.EtcdOptions"),
        new("Pinyon.Server.Configuration.Values",
            Root, Membership, Text, "Pinyon.Server.Loaders.LinuxFile", "Pinyon.AspNetCore.Configuration"),
        new("Pinyon.Server.Loaders", Root, Eviction, "Pinyon.Server.Configuration"),
        new("Pinyon.Server.Loaders.Sql", Root),
        new("Pinyon.Server.Membership",
            Membership, "Pinyon.Server.Configuration.Values", "Pinyon.AspNetCore.Configuration.Parsed"),
    ];

    private const string Store = "Pinyon.Store";
    private const string AccessFrequency = "Pinyon.Store.AccessFrequency";
    private const string Pages = "Pinyon.Store.Pages";
    private const string StoredEntries = "Pinyon.Store.Entries";
    private const string Index = "Pinyon.Store.Index";
    private const string Eviction = "Pinyon.Store.Eviction";
    private const string EvictionScope = "Pinyon.Store.EvictionScope";
    private const string Expiration = "Pinyon.Store.Expiration";
    private const string Tracking = "Pinyon.Store.Tracking";
    private const string Root = "Pinyon";
    private const string Routing = "Pinyon.Routing";
    private const string Membership = "Pinyon.Membership";
    private const string Gossip = "Pinyon.Membership.Gossip";
    private const string GossipMessages = "Pinyon.Membership.Gossip.Messages";
    private const string Cluster = "Pinyon.Cluster";
    private const string Slots = "Pinyon.Cluster.Slots";
    private const string Watermarks = "Pinyon.Cluster.Watermarks";
    private const string NearCaching = "Pinyon.NearCaching";
    private const string ReadLeases = "Pinyon.NearCaching.Leases";
    private const string LoadLeases = "Pinyon.Loading.Leases";
    private const string LargeValues = "Pinyon.Entries.LargeValues";
    private const string Replication = "Pinyon.Replication";
    private const string Migration = "Pinyon.Migration";
    private const string Operations = "Pinyon.Operations";
    private const string Transactions = "Pinyon.Transactions";
    private const string Snapshots = "Pinyon.Transactions.Snapshots";
    private const string Reports = "Pinyon.Reports";
    private const string Requests = "Pinyon.Requests";
    private const string Text = "Pinyon.Text";
    private const string Messages = "Pinyon.Messages";
    private const string Budget = "Pinyon.Messages.Budget";
    private const string Entries = "Pinyon.Entries";
    private const string Loading = "Pinyon.Loading";
    private const string Timing = "Pinyon.Timing";
    private const string Diagnostics = "Pinyon.Diagnostics";
    private const string Cli = "Pinyon.Cli";
    private const string CliClient = "Pinyon.Cli.Client";
    private const string CliOutput = "Pinyon.Cli.Output";
    private const string RestContracts = "Pinyon.Server.Rest.Contracts";
    private const string Hybrid = "Pinyon.AspNetCore.Hybrid";
    private const string Serialization = "Pinyon.AspNetCore.Serialization";
    private const string PubSub = "Pinyon.PubSub";
    private const string KeyEvents = "Pinyon.KeyEvents";
    private const string RespPubSub = "Pinyon.Resp.PubSub";
    private const string RespCodec = "Pinyon.Resp.Codec";
    private const string RespConnections = "Pinyon.Resp.Connections";
    private const string RespKeyspaces = "Pinyon.Resp.Keyspaces";
    private const string Server = "Pinyon.Server";
    private const string Api = "Pinyon.Server.Api";

    [Fact]
    public void Product_EveryFolder_UsesOnlyAllowedDependencies() =>
        Folders.SelectMany(folder => folder.FindViolations(ProductUsages.All))
            .ShouldBeOnly(KnownViolations.Read("Arrows/Known.txt"));

    [Fact]
    public void Product_EveryFolder_HasItsRow() =>
        SourceTree.Current.Product
            .SelectMany(file => file.Syntax.GetRoot().DescendantNodes().OfType<BaseNamespaceDeclarationSyntax>())
            .Select(space => space.Name.ToString())
            .Distinct(StringComparer.Ordinal)
            .Except(Folders.Select(folder => folder.Folder), StringComparer.Ordinal)
            .Select(folder => $"{folder} has no rule: add a row for the new folder to this table")
            .ShouldBeNone();

    [Fact]
    public void Folders_EachOfThem_HasOneRow() =>
        Folders.Select(folder => folder.Folder).ShouldBeUnique();

    [Theory]
    [InlineData("Pinyon.B.Two", false)]
    [InlineData("Pinyon.B", false)]
    [InlineData("Pinyon.*", false)]
    [InlineData("Pinyon", true)]
    [InlineData("Pinyon.B.Other", true)]
    public void Violations_FolderThatUsesAnother_IsReportedUnlessAllowed(string granted, bool isViolation)
    {
        Usage usage = new("A.cs:1", new TypeName("Pinyon.A", "One"), new TypeName("Pinyon.B", "Two"));

        string[] violations = [.. new FolderAllowList("Pinyon.A", granted).FindViolations([usage, usage])];

        violations.ShouldBe(isViolation ? ["Pinyon.A ► Pinyon.B: A.cs:1, Pinyon.A.One may not use Pinyon.B.Two"] : []);
    }
}
