using System.Text.RegularExpressions;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Tests.Members;

public sealed class MembersCommandTests
{
    private static readonly ClusterInfo Changing = SampleCluster.Healthy()
        .WithReport(1, node => node with { Migration = node.Migration with { SlotsMigrating = 2_730, Progress = 0.4 } })
        .WithReport(2, node => node with
        {
            Status = "joining",
            NotReadyReason = "The node is still importing.",
            ServedSlots = 0,
            Migration = node.Migration with { SlotsImporting = 5_461 },
        })
        .WithoutReport(3);

    [Fact]
    public async Task Piped_output_has_all_columns_and_notes_go_to_standard_error()
    {
        CliResult result = await new TestCli(_ => Changing.ToResponse()).RunAsync("members");

        result.ShouldSucceed().ShouldBe("""
            NAME   STATE        ZONE    SLOTS  ENTRIES     MEMORY  ADDRESS        VERSION  UPTIME  MIGRATION
            node1  ready        -       5,461    1,000  1MB/256MB  10.0.0.1:7946  1.0.0     3m20s  sending 2,730: 40%
            node2  joining      -     0/5,461    1,000  1MB/256MB  10.0.0.2:7946  1.0.0     3m20s  importing 5,461
            node3  unreachable  -       5,461        -          -  10.0.0.3:7946  -             -  -

            """);
        result.Error.ShouldBe("""
            * node2 is not ready. The node is still importing.
            * node3 is unreachable: connection refused.

            """);
    }

    [Fact]
    public async Task Slots_destined_for_a_stopped_member_are_shown_as_pending()
    {
        ClusterInfo cluster = SampleCluster.Healthy()
            .WithReport(1, node => node with { Migration = node.Migration with { SlotsMigrating = 2_730 } });

        CliResult result = await new TestCli(_ => cluster.ToResponse()).RunAsync("members");

        result.ShouldSucceed().ShouldContain("2,730 pending");
    }

    [Theory]
    [InlineData(80)]
    [InlineData(30)]
    [InlineData(1)]
    public async Task A_narrow_terminal_still_shows_one_line_per_member(int width)
    {
        ClusterInfo cluster = SampleCluster.Healthy().WithMember(1, member => member with { Name = new('松', 60) });
        var cli = new TestCli(_ => cluster.ToResponse()) { IsTerminal = true, Width = width };

        string output = (await cli.RunAsync("members")).ShouldSucceed();

        string plain = Regex.Replace(output, "\e\\[[0-9;]*m", "", RegexOptions.NonBacktracking);
        string[] lines = plain.TrimEnd('\n').Split('\n');
        lines.Length.ShouldBe(4);
        lines.ShouldAllBe(line => line.Length + line.Count(character => character == '松') <= width);
        if (width == 80) lines[0].ShouldEndWith("MIGRATION");
    }

    [Fact]
    public async Task Member_names_with_escape_codes_or_markup_print_as_plain_text()
    {
        const string Name = "\e[2J[red]a:smile:\nb";
        ClusterInfo cluster = SampleCluster.Healthy()
            .WithMember(1, member => member with { Name = Name })
            .WithReport(2, node => node with { Problems = [new() { Code = "groups", Message = Name }] });

        CliResult result = await new TestCli(_ => cluster.ToResponse()).RunAsync("members");

        result.ShouldSucceed().ShouldContain(@"\x1b[2J[red]a:smile:\x0ab  ready");
        result.Error.ShouldBe(@"* node2: \x1b[2J[red]a:smile:\x0ab" + "\n");
    }
}
