using System.Text.Json;
using Pinyon.Server.Rest.Contracts;
using static Pinyon.Cli.Tests.SampleCluster;

namespace Pinyon.Cli.Tests.Doctor;

public sealed class DoctorCommandTests
{
    private static readonly NodeProblem Unreachable = new() { Code = "unreachable_members", Message = "One is down." };

    /// <summary>The beginning of the only finding, and the cluster that causes it.</summary>
    private static readonly Dictionary<string, ClusterInfo> Cases = new()
    {
        ["error reachability: No member can reach node3: node3 is unreachable: connection refused"] = Healthy()
            .WithReport(0, node => node with { UnreachableMembers = ["node3"], Problems = [Unreachable] })
            .WithoutReport(3),
        ["error reachability: node2 cannot reach node3 at 10.0.0.3:7946"] =
            Healthy().WithReport(2, node => node with { UnreachableMembers = ["node3"] }),
        ["error reachability: node1 cannot reach node3"] =
            Healthy().WithReport(1, node => node with { UnreachableMembers = ["node3"] }).WithoutReport(3),
        ["warning reachability: node3 was not checked"] = Healthy().WithoutReport(3, "alive"),
        ["warning health: node2 is not ready. Importing."] =
            Healthy().WithReport(2, node => node with { Status = "joining", NotReadyReason = "Importing." }),
        ["error health: node2 is not ready. Cut off."] =
            Healthy().WithReport(2, node => node with { Status = "cut_off", NotReadyReason = "Cut off." }),
        ["warning health: On node1, node2 and node3: New."] =
            Healthy().WithReport(0, node => node with { Problems = [new() { Code = "future", Message = "New." }] }),
        ["error member lists: The member lists differ"] =
            Healthy().WithReport(2, node => node with { RingChecksum = "bb" }),
        ["warning versions: The version is 1.0.0 with protocol 2 on node2 and node3; 1.0.0 with protocol 3 on node1"] =
            Healthy().WithReport(1, node => node with { Protocol = 3 }),
        ["warning versions: The version is 1.0.0 with protocol 2 on node2 and node3; 1.1.0 with protocol 2 on node1"] =
            Healthy().WithReport(1, node => node with { Version = "1.1.0" }),
        ["warning node settings: RequestTimeout is 3s on node1 and node2; 9s on node3"] =
            Healthy().WithReport(3, node => node with { Settings = Setting("RequestTimeout", "9s") }),
        ["warning group settings: In the group 'default', ReplicaCount is 1 on node1 and node2; 0 on node3"] =
            Healthy().WithGroup(3, group => group with { Settings = Setting("ReplicaCount", "0") }),
        ["warning clocks: The clock of node1 is 5s behind that of node2"] = Healthy()
            .WithMember(2, member => member with { ClockOffsetMs = 4_999 })
            .WithMember(3, member => member with { ClockOffsetMs = 5_001 }),
        ["error clocks: The clock of node3 is 2m 0s ahead of"] =
            Healthy().WithMember(3, member => member with { ClockOffsetMs = 120_000 }),
        ["warning certificates: The peer certificate of node2, or one of its issuers, expires in 3d"] =
            Healthy().WithReport(2, node => node with { PeerCertificateExpiry = Now.AddDays(3) }),
        ["error certificates: The HTTPS certificate of node2, or one of its issuers, expired 1h"] =
            Healthy().WithReport(2, node => node with { HttpsCertificateExpiry = Now.AddHours(-1) }),
        ["warning file descriptors: node2 uses 60,000 of its 65,536"] =
            Healthy().WithReport(2, node => node with { OpenFiles = 60_000 }),
        ["warning file descriptors: The limit on open files is only 1,024 on node1, node2 and node3"] =
            Healthy().WithReport(0, node => node with { OpenFileLimit = 1_024 }),
        ["warning memory: The cache of node2 may use 256MB"] =
            Healthy().WithReport(2, node => node with { Memory = node.Memory with { Overcommitted = true } }),
        ["warning memory: The process of node2 uses 1000MB of its limit of 1GB"] =
            Healthy().WithReport(2, node => node with { Memory = node.Memory with { ProcessBytes = 1000 << 20 } }),
        ["warning memory: node2 has 256MB for the weight 3"] =
            Healthy().WithMember(2, member => member with { Weight = 3 }),
        ["warning memory: The cluster cannot absorb the loss of one member: the group 'default' would need 120%"] =
            Healthy().WithGroup(0, group => group with { UnevictableUsage = 0.8 }),
        ["note leave duration: node2 needs about 1m 41s"] =
            Healthy().WithGroup(2, group => group with { Statistics = NoTraffic with { Entries = 15_000_000 } }),
        ["warning replicas: The group 'default' needs 3 members"] =
            Healthy(members: 2).WithGroup(0, group => group with { Settings = Setting("ReplicaCount", "2") }),
        ["warning replicas: All members are in the zone east"] =
            Healthy().WithMember(0, member => member with { Zone = "east" }),
        ["note replicas: node1 and node2 share the host 10.0.0.1"] =
            Healthy().WithMember(2, member => member with { Address = "10.0.0.1:7947" }),
    };

    public static TheoryData<string> ExpectedFindings => [.. Cases.Keys];

    [Theory]
    [MemberData(nameof(ExpectedFindings))]
    public async Task Doctor_reports_each_problem_as_one_finding_with_a_fix(string expected)
    {
        CliResult result = await new TestCli(_ => Cases[expected].ToResponse()).RunAsync("doctor", "--json");

        (JsonElement check, JsonElement finding) = JsonElement.Parse(result.Output).GetProperty("checks")
            .EnumerateArray()
            .SelectMany(each => each.GetProperty("findings").EnumerateArray(), ValueTuple.Create)
            .ShouldHaveSingleItem(result.Output);
        $"{finding.GetProperty("severity")} {check.GetProperty("name")}: {finding.GetProperty("message")}"
            .ShouldStartWith(expected);
        finding.GetProperty("fix").GetString().ShouldNotBeNullOrEmpty();
        bool isNote = expected.StartsWith("note", StringComparison.Ordinal);
        result.ExitCode.ShouldBe(isNote ? ExitCode.Success : ExitCode.ProblemsFound);
    }

    [Theory]
    [InlineData("unstored_copies", "Fix: Raise --memory")]
    [InlineData("dropped_entries", "Fix: Restore the missing keys")]
    public async Task Doctor_says_what_to_do_about_lost_entries(string code, string fix)
    {
        ClusterInfo cluster =
            Healthy().WithReport(2, node => node with { Problems = [new() { Code = code, Message = "Lost." }] });

        CliResult result = await new TestCli(_ => cluster.ToResponse()).RunAsync("doctor");

        result.Output.ShouldContain(fix);
    }

    [Fact]
    public async Task Doctor_ignores_harmless_differences_between_members()
    {
        ClusterInfo cluster = Healthy(members: 4)
            .WithMember(0, member => member with { Zone = member.Name is "node1" ? "east" : "west" })
            .WithMember(2, member => member with { ClockOffsetMs = 1_400, RoundTripMs = 1_000 })
            .WithReport(3, node => node with { Settings = Setting("Future", "on"), OpenFileLimit = null })
            .WithGroup(3, group => group with { Declared = false, Settings = Setting("ReplicaCount", "0") })
            .WithGroup(0, group => group with { UnevictableUsage = 0.5 });

        CliResult result = await new TestCli(_ => cluster.ToResponse()).RunAsync("doctor");

        result.ShouldSucceed().ShouldEndWith("ok       replicas\n\nChecked 4 members, and found no problems.\n");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Doctor_diagnoses_a_problem_on_a_real_server()
    {
        await using TestServer server = await TestServer.StartAsync("--groups", "users;replicas=2");

        CliResult result = await new TestCli(server.Address).RunAsync("doctor");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        result.Output.ShouldContain("warning  replicas: The group 'users' needs 3 members");
        result.Output.ShouldContain("         Fix: Add members");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Doctor_finds_no_problem_on_a_single_server_with_the_default_replica()
    {
        await using TestServer server = await TestServer.StartAsync();

        CliResult result = await new TestCli(server.Address).RunAsync("doctor");

        result.ShouldSucceed().ShouldContain("ok       replicas");
    }
}
