using Pinyon.Server.Rest.Contracts;
using static Pinyon.Cli.Tests.SampleCluster;

namespace Pinyon.Cli.Tests.Leave;

public sealed class LeaveCommandTests
{
    private readonly List<string> _leaveRequests = [];

    [Fact]
    public async Task A_completed_leave_prints_what_was_migrated()
    {
        CliResult result = await CreateCli(Healthy(), _ => Outcome(remainingSlots: 0)).RunAsync("leave", "node1");

        result.ShouldSucceed().ShouldBe("node1 has left the cluster. It migrated 5,000 slots and sent 42 entries.\n");
        _leaveRequests.ShouldBe(["/v1/node/leave?wait=true&name=node1"]);
    }

    [Fact]
    public async Task An_incomplete_leave_warns_that_entries_may_be_lost()
    {
        CliResult result = await CreateCli(Healthy(), _ => Outcome(remainingSlots: 461)).RunAsync("leave", "--json");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        result.Output.ShouldContain("\"completed\":false");
        result.Error.ShouldContain("461 slots");
    }

    [Theory]
    [InlineData("\"evictedEntries\":1200", "1,200 entries")]
    [InlineData("\"refusingMembers\":[\"node2\"]", "node2 refused")]
    public async Task A_leave_whose_entries_did_not_fit_says_so_and_fails(string field, string error)
    {
        HttpResponseMessage outcome = TestCli.Json($$"""
            {"name":"node1","completed":true,"migratedSlots":1,"migratedEntries":2000,"remainingSlots":0,{{field}}}
            """);

        CliResult result = await CreateCli(Healthy(), _ => Task.FromResult(outcome)).RunAsync("leave");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        result.Error.ShouldContain(error);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Leave_does_not_claim_success_if_the_node_crashes_or_hangs(bool hangs)
    {
        TestCli cli = CreateCli(Healthy(), async cancellation =>
        {
            if (hangs) await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation);
            throw new HttpRequestException("reset");
        });

        (await cli.RunAsync("leave")).ShouldFail(ExitCode.Unavailable, "did not report whether its migration");
    }

    [Fact]
    public async Task No_leave_request_is_sent_if_the_node_has_a_different_name()
    {
        CliResult result = await CreateCli(Healthy(), _ => Outcome(0)).RunAsync("leave", "node2");

        result.ShouldFail(ExitCode.ConditionFailed, "is node1, not node2");
        _leaveRequests.ShouldBeEmpty();
    }

    [Fact]
    public async Task The_last_member_that_can_store_entries_leaves_only_with_force()
    {
        ClusterInfo cluster = Healthy(members: 3)
            .WithReport(2, node => node with { Status = "draining" })
            .WithoutReport(3);
        TestCli cli = CreateCli(cluster, _ => Outcome(remainingSlots: 461));

        (await cli.RunAsync("leave")).ShouldFail(ExitCode.ConditionFailed, "--force");
        _leaveRequests.ShouldBeEmpty();
        (await cli.RunAsync("leave", "--force")).ExitCode.ShouldBe(ExitCode.ProblemsFound);
    }

    [Fact]
    public async Task Leave_needs_no_force_when_a_reachable_member_reports_late()
    {
        TestCli cli = CreateCli(Healthy(members: 2).WithoutReport(2, state: "alive"), _ => Outcome(remainingSlots: 0));

        (await cli.RunAsync("leave")).ExitCode.ShouldBe(ExitCode.Success);
    }

    [Fact]
    public async Task The_error_names_the_server_flag_if_leaving_is_not_allowed()
    {
        await using TestServer server = await TestServer.StartAsync();

        (await new TestCli(server.Address).RunAsync("leave", "--force")).ShouldFail(ExitCode.Denied, "--allow-leave");
    }

    private static Task<HttpResponseMessage> Outcome(int remainingSlots) => Task.FromResult(TestCli.Json($$"""
        {"name":"node1","completed":{{(remainingSlots == 0 ? "true" : "false")}},"migratedSlots":5000,
         "migratedEntries":42,"remainingSlots":{{remainingSlots}}}
        """));

    /// <summary>Creates a fake node that no longer answers after it has received the request to leave.</summary>
    private TestCli CreateCli(ClusterInfo cluster, Func<CancellationToken, Task<HttpResponseMessage>> leave) =>
        new((request, cancellation) =>
        {
            string path = request.RequestUri!.PathAndQuery;
            if (path is "/v1/members") return Task.FromResult(cluster.ToResponse());
            if (request.Method != HttpMethod.Post) throw new HttpRequestException("refused");
            _leaveRequests.Add(path);
            return leave(cancellation);
        });
}
