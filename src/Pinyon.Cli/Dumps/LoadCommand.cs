using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary><c>pinyon load</c>: stores the entries of a dump, except expired entries and existing keys.</summary>
internal sealed class LoadCommand : CliCommand
{
    private readonly Argument<string> _file = new("file") { Description = "The dump, or - for standard input." };

    private readonly Option<bool> _force = Switch("--force", "Load even if a lost member may have newer entries.");

    public LoadCommand()
        : base("load", "Store the entries of a dump, except expired entries and existing keys.")
    {
        Add(_file);
        Add(_force);
    }

    /// <summary>The timeout is long enough for the cluster to remove a failed member.</summary>
    public override TimeSpan DefaultTimeout => TimeSpan.FromMinutes(1);

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        string path = context.Arguments.GetRequiredValue(_file);
        string name = path == "-" ? "The input" : path;
        await using Stream input = Open(path, context.Terminal);
        FileStream? file = input is FileStream { CanSeek: true } seekable ? seekable : null;
        long? length = file?.Length;

        // 1. Check the header against the cluster. A pipe can block, so Ctrl+C abandons the read.
        var reader = new DumpReader(name, input, file?.SafeFileHandle);
        DumpHeader header = await Task.Run(reader.ReadHeader, cancellationToken).WaitAsync(cancellationToken);
        await CheckGroupsAsync(context, header, cancellationToken);

        // 2. Verify a whole file before anything is loaded. A pipe can be read only once.
        if (file is not null)
        {
            await VerifyAsync(context, reader, file.Length, cancellationToken);
            file.Position = 0;
            reader = new DumpReader(name, input, file.SafeFileHandle);
            header = reader.ReadHeader();
        }

        // 3. Store the entries, and find out how many of them the cluster has kept.
        var verifier = new LoadVerifier(context.Client, context.Time, header.Groups);
        var importer = new EntryImporter(context.Client, context.Time, header, verifier);
        DroppedEntries dropped;
        try
        {
            await verifier.BeginAsync(cancellationToken);
            await ProgressDisplay.RunAsync(
                context.Terminal,
                context.Time,
                () => new($"Loading: {FormatEntries(importer.Summary.Loaded)}", (double)reader.Position / length),
                () => importer.ImportAsync(reader, context.SelectedGroup, cancellationToken));
            dropped = await ProgressDisplay.RunAsync(
                context.Terminal,
                context.Time,
                () => new("Checking which entries remain"),
                () => verifier.VerifyAsync(cancellationToken));
        }
        catch (CommandException) when (importer.Summary.Loaded > 0)
        {
            // Batches that were in flight may have been stored too.
            string loaded = FormatEntries(importer.Summary.Loaded);
            context.Terminal.Warn($"Stopped after at least {loaded}. Loading again is safe.");
            throw;
        }

        return Report(context, importer, dropped);
    }

    private static string FormatEntries(long count) => Format.Count(count, "entry", "entries");

    private static Stream Open(string path, Terminal terminal)
    {
        if (path == "-")
        {
            return terminal.IsInputTerminal
                ? throw new CommandException(ExitCode.Usage, "A dump is binary. Give a file name, or use a pipe.")
                : new BufferedStream(terminal.Input, DumpFormat.BufferBytes);
        }

        return File.Exists(path)
            ? new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, DumpFormat.BufferBytes)
            : throw new CommandException(ExitCode.Usage, $"There is no file '{path}'.");
    }

    /// <summary>Throws unless the dump has the selected group, and every group to be loaded is available.</summary>
    private async Task CheckGroupsAsync(CommandContext context, DumpHeader header, CancellationToken cancellationToken)
    {
        IReadOnlyList<string> needed = context.SelectedGroup is { } selected ? [selected] : header.Groups;
        if (needed.Except(header.Groups).Any())
        {
            throw new CommandException(
                ExitCode.Usage, $"The dump has no group {Quote(needed)}. Its groups are {Quote(header.Groups)}.");
        }

        GroupList available = await context.Client.GetAsync(
            "/v1/groups?statistics=false", ClusterJsonContext.Default.GroupList, cancellationToken);
        List<string> missing = [];
        foreach (string group in needed.Except(available.Groups.Select(each => each.Name)))
        {
            // A Redis database is listed only once it is in use.
            if (!await CanOpenAsync(context.Client, group, cancellationToken)) missing.Add(group);
        }

        if (missing.Count > 0)
        {
            throw new CommandException(
                ExitCode.Usage,
                $"The node has no group {Quote(missing)}, or the token cannot use it. Nothing was loaded.",
                "Add the group to the nodes, or load one group at a time with --group.");
        }

        // The keys of a lost member look missing, so the dump's entries would replace them when the member returns.
        string[] incomplete = [.. available.Groups
            .Where(group => needed.Contains(group.Name) && group.ReplicaCount < available.LostMemberCount)
            .Select(group => group.Name)];
        if (incomplete.Length > 0 && !context.Arguments.GetValue(_force))
        {
            throw new CommandException(
                ExitCode.Unavailable,
                $"A member is down or lost, and may have newer entries of {Quote(incomplete)}. Nothing was loaded.",
                "Wait until it has returned or restarted. If it is gone for good, add --force.");
        }

        static string Quote(IEnumerable<string> groups) => string.Join(", ", groups.Select(group => $"'{group}'"));
    }

    private static async Task<bool> CanOpenAsync(NodeClient client, string group, CancellationToken cancellationToken)
    {
        try
        {
            string path = $"{ApiPath.Group(group)}?statistics=false";
            await client.GetAsync(path, ClusterJsonContext.Default.GroupInfo, cancellationToken);
            return true;
        }
        catch (NodeException exception) when (exception.Status is 403 or 404)
        {
            return false;
        }
    }

    private static Task<long> VerifyAsync(
        CommandContext context, DumpReader reader, long length, CancellationToken cancellationToken)
    {
        return ProgressDisplay.RunAsync(
            context.Terminal, context.Time, () => new("Checking the file", (double)reader.Position / length), Verify);

        Task<long> Verify()
        {
            while (reader.MoveToNextEntry()) cancellationToken.ThrowIfCancellationRequested();
            return Task.FromResult(reader.Position);
        }
    }

    private static ExitCode Report(CommandContext context, EntryImporter importer, DroppedEntries dropped)
    {
        LoadSummary summary = importer.Summary with
        {
            Loaded = importer.Summary.Loaded - dropped.Loaded,
            Existing = importer.Summary.Existing - dropped.Existing,
            Dropped = dropped.Loaded + dropped.Existing,
        };
        if (context.IsJson)
        {
            context.Terminal.WriteJson(summary, DumpJsonContext.Default.LoadSummary);
        }
        else
        {
            context.Terminal.Out.WriteLine(
                $"Loaded {FormatEntries(summary.Loaded)}. "
                + $"Skipped {summary.Expired:N0} expired and {summary.Existing:N0} existing.");
        }

        if (dropped.UncheckedGroups.Count > 0)
        {
            context.Terminal.Warn(
                $"Could not check whether all entries of {Format.Names(dropped.UncheckedGroups)} fit.",
                "The check needs a token that also has the read permission.");
        }

        if (summary.Dropped > 0)
        {
            context.Terminal.Warn(
                $"{FormatEntries(summary.Dropped)} did not fit, unless clients have deleted them during the load.",
                "Raise --memory or add nodes, and load again.");
        }

        if (summary.Failed > 0)
        {
            context.Terminal.Warn(
                $"The cluster refused {FormatEntries(summary.Failed)}.", $"The first is {importer.FirstFailure}");
        }

        return summary is { Failed: 0, Dropped: 0 } ? ExitCode.Success : ExitCode.ProblemsFound;
    }
}
