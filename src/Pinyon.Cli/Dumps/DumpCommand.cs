using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary><c>pinyon dump</c>: saves the entries of all groups, or of the selected group, to a file.</summary>
internal sealed class DumpCommand : CliCommand
{
    private readonly Argument<string> _file = new("file") { Description = "The file, or - for standard output." };

    public DumpCommand()
        : base("dump", "Save the entries of all groups, or of --group, to a file.") => Add(_file);

    /// <summary>The timeout is long enough for the cluster to remove a failed member.</summary>
    public override TimeSpan DefaultTimeout => TimeSpan.FromMinutes(1);

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        Terminal terminal = context.Terminal;
        using var destination = DumpDestination.Open(context.Arguments.GetRequiredValue(_file), terminal);
        IReadOnlyList<GroupInfo> groups = await GetGroupsAsync(context, cancellationToken);
        var dumper = new ClusterDumper(context.Client, context.Time, groups, destination);
        DumpSummary summary = await ProgressDisplay.RunAsync(
            terminal, context.Time, dumper.GetProgress, () => dumper.DumpAsync(cancellationToken));
        string? otherPath = destination.Commit(summary.Complete);

        // Unless the dump went to a file, it may occupy standard output.
        PrintSummary(context, summary, usesOutput: destination.IsFile);
        if (summary.Complete) return ExitCode.Success;
        if (otherPath is not null) terminal.Warn($"The dump is incomplete, so it was saved as {otherPath}.");
        if (summary.TooLarge > 0)
        {
            terminal.Warn(
                $"Left out {Format.Count(summary.TooLarge, "collection", "collections")} that the node cannot export.",
                "Dump again through a node that has more memory beyond its --memory.");
        }

        if (summary.Changed > 0)
        {
            terminal.Warn(
                $"Left out {Format.Count(summary.Changed, "large value", "large values")} that kept changing.",
                "Stop the writers, and dump again.");
        }

        if (summary.LacksMember)
        {
            terminal.Warn(
                "Keys can be missing, because a member was down during the dump.",
                "Dump again when 'pinyon doctor' reports no unreachable or lost member.");
        }

        return ExitCode.ProblemsFound;
    }

    private static async Task<IReadOnlyList<GroupInfo>> GetGroupsAsync(
        CommandContext context, CancellationToken cancellationToken)
    {
        NodeClient client = context.Client;
        return context.SelectedGroup is { } group
            ? [await client.GetAsync(ApiPath.Group(group), ClusterJsonContext.Default.GroupInfo, cancellationToken)]
            : (await client.GetAsync("/v1/groups", ClusterJsonContext.Default.GroupList, cancellationToken)).Groups;
    }

    private static void PrintSummary(CommandContext context, DumpSummary summary, bool usesOutput)
    {
        Terminal terminal = context.Terminal;
        if (context.IsJson)
        {
            Terminal.WriteJsonLines(
                usesOutput ? terminal.Output : terminal.ErrorOutput, [summary], DumpJsonContext.Default.DumpSummary);
            return;
        }

        TextWriter writer = usesOutput ? terminal.Out : terminal.Error;
        string entries = Format.Count(summary.Entries, "entry", "entries");
        string groups = summary.Groups is [var group]
            ? $"the group '{SafeText.Escape(group)}'"
            : $"{summary.Groups.Count} groups";
        writer.WriteLine($"Dumped {entries} of {groups} ({Quantity.FormatSize(summary.Bytes)}).");
    }
}
