using System.Text.Json;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Tests;

/// <summary>Builds the responses of <c>/v1/members</c> for a fake node, starting from a healthy cluster.</summary>
internal static class SampleCluster
{
    public static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static GroupCounts NoTraffic { get; } = new()
    {
        Reads = 0,
        Hits = 0,
        Writes = 0,
        Loads = 0,
        LoadErrors = 0,
        Evictions = 0,
        Entries = 1_000,
        UsedBytes = 1 << 20,
        BudgetBytes = 256 << 20,
    };

    /// <summary>Returns a cluster of the members <c>node1</c>, <c>node2</c> and so on, as node1 sees it.</summary>
    public static ClusterInfo Healthy(int members = 3) =>
        new() { Self = "node1", Members = [.. Enumerable.Range(1, members).Select(CreateMember)] };

    /// <summary>Changes the member named <c>node{number}</c>, or all members if the number is 0.</summary>
    public static ClusterInfo WithMember(this ClusterInfo cluster, int number, Func<MemberInfo, MemberInfo> change) =>
        cluster with
        {
            Members = [.. cluster.Members.Select((each, i) => number == 0 || number == i + 1 ? change(each) : each)],
        };

    /// <inheritdoc cref="WithMember"/>
    public static ClusterInfo WithReport(this ClusterInfo cluster, int number, Func<NodeInfo, NodeInfo> change) =>
        cluster.WithMember(number, member => member with { Report = change(member.Report!) });

    /// <inheritdoc cref="WithMember"/>
    public static ClusterInfo WithGroup(
        this ClusterInfo cluster, int number, Func<NodeGroupInfo, NodeGroupInfo> change) =>
        cluster.WithReport(number, node => node with { Groups = [change(node.Groups[0])] });

    public static ClusterInfo WithoutReport(this ClusterInfo cluster, int number, string state = "unreachable") =>
        cluster.WithMember(number, member => member with
        {
            State = state,
            Report = null,
            ClockOffsetMs = null,
            RoundTripMs = null,
            Error = $"{member.Name} is unreachable: connection refused",
        });

    public static HttpResponseMessage ToResponse(this ClusterInfo cluster) =>
        TestCli.Json(JsonSerializer.Serialize(cluster, ClusterJsonContext.Default.ClusterInfo));

    public static Dictionary<string, string> Setting(string key, string value) => new() { [key] = value };

    private static MemberInfo CreateMember(int number) => new()
    {
        Name = $"node{number}",
        Address = $"10.0.0.{number}:7946",
        Weight = 1,
        State = "alive",
        AssignedSlots = 5_461,
        RoundTripMs = 1,
        ClockOffsetMs = 0,
        Report = new NodeInfo
        {
            Name = $"node{number}",
            Version = "1.0.0",
            Protocol = 2,
            Status = "ready",
            Problems = [],
            RunId = "1",
            Time = Now,
            UptimeMs = 200_000,
            RingChecksum = "aa",
            ServedSlots = 5_461,
            Migration =
                new() { SlotsMigrating = 0, SlotsImporting = 0, SlotsMigrated = 0, EntriesSent = 0, BytesSent = 0 },
            Memory = new()
            {
                UsedBytes = 1 << 20,
                BudgetBytes = 256 << 20,
                ProcessBytes = 100 << 20,
                LimitBytes = 1 << 30,
                Overcommitted = false,
            },
            OpenFiles = 200,
            OpenFileLimit = 65_536,
            PeerCertificateExpiry = Now.AddDays(90),
            Settings = Setting("RequestTimeout", "3s"),
            Groups =
            [
                new()
                {
                    Name = "default",
                    Declared = true,
                    Statistics = NoTraffic,
                    HotKeys = [],
                    Settings = Setting("ReplicaCount", "1"),
                },
            ],
            UnreachableMembers = [],
        },
    };
}
