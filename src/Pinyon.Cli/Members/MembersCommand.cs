using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;
using Spectre.Console;

namespace Pinyon.Cli.Members;

/// <summary>Prints a table of the cluster's members, and explains each member that is not healthy.</summary>
internal sealed class MembersCommand() : CliCommand("members", "List the members, and say why one is not ready.")
{
    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        ClusterInfo cluster =
            await context.Client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
        if (context.IsJson)
        {
            context.Terminal.WriteJson(cluster, ClusterJsonContext.Default.ClusterInfo);
            return ExitCode.Success;
        }

        IAnsiConsole console = context.Terminal.Console;
        TextLine.WriteAll(console, TextTable.Render(CreateColumns(), cluster.Members, console.Profile.Width));

        // In a pipe, the explanations go to standard error, so that standard output contains only the table.
        StyledText[] explanations = [.. Explain(cluster)];
        if (!context.Terminal.IsOutputTerminal) console = context.Terminal.ErrorConsole;
        else if (explanations.Length > 0) console.WriteLine();
        TextLine.WriteAll(console, explanations.SelectMany(text => TextLine.Wrap(console, "* ", text)));
        return ExitCode.Success;
    }

    private static TextColumn<MemberInfo>[] CreateColumns() =>
    [
        new("NAME", member => member.Name),
        new("STATE", member => MemberText.StyleState(MemberText.GetState(member))),
        new("ZONE", member => member.Zone ?? "-"),
        new("SLOTS", member => FormatSlots(member)) { IsNumeric = true },
        new("ENTRIES", FromReport(CountEntries)) { IsNumeric = true, OmitOrder = 4 },
        new("MEMORY", FromReport(node => MemberText.FormatMemory(node.Memory.UsedBytes, node.Memory.BudgetBytes)))
        {
            IsNumeric = true,
        },
        new("ADDRESS", member => member.Address) { OmitOrder = 3 },
        new("VERSION", FromReport(node => node.Version)) { OmitOrder = 1 },
        new("UPTIME", FromReport(FormatUptime)) { IsNumeric = true, OmitOrder = 2 },
        new("MIGRATION", FromReport(node => DescribeMigration(node.Migration))),
    ];

    private static Func<MemberInfo, StyledText?> FromReport(Func<NodeInfo, string> getText) =>
        member => member.Report is { } report ? getText(report) : "-";

    private static string FormatSlots(MemberInfo member)
    {
        int served = member.Report?.ServedSlots ?? member.AssignedSlots;
        return served == member.AssignedSlots ? $"{served:N0}" : $"{served:N0}/{member.AssignedSlots:N0}";
    }

    private static string CountEntries(NodeInfo node) => $"{node.Groups.Sum(group => group.Statistics.Entries):N0}";

    private static string FormatUptime(NodeInfo node) =>
        Format.Duration(TimeSpan.FromMilliseconds(node.UptimeMs)).Replace(" ", "", StringComparison.Ordinal);

    private static string DescribeMigration(MigrationInfo migration) => migration switch
    {
        { SlotsMigrating: > 0, Progress: { } progress } =>
            $"sending {migration.SlotsMigrating:N0}: {Math.Min(progress, 0.99):0%}",
        { SlotsImporting: > 0 } => $"importing {migration.SlotsImporting:N0}",
        { SlotsMigrating: > 0 } => $"{migration.SlotsMigrating:N0} pending",
        _ => "-",
    };

    private static IEnumerable<StyledText> Explain(ClusterInfo cluster)
    {
        foreach (MemberInfo member in cluster.Members)
        {
            if (member.Report is null) yield return MemberText.GetError(member);
            if (member.Report?.NotReadyReason is { } reason) yield return $"{member.Name} is not ready. {reason}";
        }

        var problems = cluster.Members
            .SelectMany(
                member => MemberText.GetFurtherProblems(member.Report),
                (member, problem) => (member.Name, problem.Message))
            .GroupBy(problem => problem.Message, problem => problem.Name, StringComparer.Ordinal);
        foreach (IGrouping<string, string> problem in problems)
        {
            yield return $"{Format.Names(problem)}: {problem.Key}";
        }
    }
}
