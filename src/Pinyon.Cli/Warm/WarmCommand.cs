using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Doctor.Checks;
using Pinyon.Cli.Keys;
using Pinyon.Cli.Output;
using Pinyon.Reports;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Warm;

/// <summary><c>pinyon warm</c>: loads a list of keys from a group's origin before clients ask for them.</summary>
internal sealed class WarmCommand : CliCommand
{
    private const int DefaultConcurrency = 4;
    private const int MaxConcurrency = 1_000;
    private const int MaxRate = 1_000_000;

    private readonly Argument<string?> _file = new("file")
    {
        Description = "A list with one key per line. The default is standard input.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly Option<int?> _concurrency =
        Number("--concurrency", MaxConcurrency, $"Load this many keys at a time. The default is {DefaultConcurrency}.");

    private readonly Option<int?> _rate = Number("--rate", MaxRate, "Load at most this many keys per second.");

    public WarmCommand()
        : base("warm", "Load a list of keys from the group's origin.")
    {
        Add(_file);
        Add(_concurrency);
        Add(_rate);
    }

    /// <summary>The timeout outlasts the longest pause that an origin can ask for with <c>Retry-After</c>.</summary>
    public override TimeSpan DefaultTimeout => TimeSpan.FromMinutes(2);

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        // A pipe can block, so Ctrl+C abandons the read.
        List<byte[]> keys = await Task.Run(() => ReadKeys(context), cancellationToken).WaitAsync(cancellationToken);
        await RequireOriginAsync(context, cancellationToken);

        TimeSpan interval = context.Arguments.GetValue(_rate) is { } rate ? TimeSpan.FromSeconds(1) / rate : default;
        var warmer = new KeyWarmer(context.Client, context.Group, new WarmPacer(interval, context.Time), context.Time);
        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = context.Arguments.GetValue(_concurrency) ?? DefaultConcurrency,
            CancellationToken = cancellationToken,
        };
        bool isVerified = false;
        try
        {
            await ProgressDisplay.RunAsync(context.Terminal, context.Time, GetProgress, WarmAllAsync);
            isVerified = true;
        }
        finally
        {
            // After an interruption or an error, the summary says how far the command has come.
            if (warmer.Summary.Total > 0 || keys.Count == 0) Report(context, warmer.Summary, keys.Count);
            if (!isVerified && warmer.Summary.Cached > 0) context.Terminal.Warn("The cached keys were not verified.");
        }

        if (warmer.Summary.Uncacheable > 0)
        {
            string advice = await FindAdviceAsync(context, cancellationToken)
                ?? "Set the group's override-cache-headers to on if it sends max-age=0 or no-cache, and to private or "
                + "no-store if it sends that. A directory's large files are never cached.";
            context.Terminal.Warn("The origin does not allow caching some values.", advice);
        }

        bool isNothingFound = warmer.Summary.NotFound == keys.Count;
        bool isComplete = warmer.Summary is { Failed: 0, Uncacheable: 0, Dropped: 0 } && !isNothingFound;
        return isComplete ? ExitCode.Success : ExitCode.ProblemsFound;

        ProgressState GetProgress() => new(
            $"Warming: {warmer.Summary.Total:N0} of {FormatKeys(keys.Count)}",
            (double)warmer.Summary.Total / Math.Max(keys.Count, 1));

        async Task<WarmSummary> WarmAllAsync()
        {
            await Parallel.ForEachAsync(keys, parallel, warmer.WarmAsync);
            await warmer.VerifyAsync(parallel);
            return warmer.Summary;
        }
    }

    private static Option<int?> Number(string name, int max, string description) => new(name)
    {
        Description = description,
        HelpName = "count",
        CustomParser = result =>
        {
            string text = result.Tokens[0].Value;
            if (int.TryParse(text, out int number) && number >= 1 && number <= max) return number;

            result.AddError($"{name} is '{text}', but must be a whole number from 1 to {max}.");
            return null;
        },
    };

    private static string FormatKeys(int count) => Format.Count(count, "key", "keys");

    private static async Task RequireOriginAsync(CommandContext context, CancellationToken cancellationToken)
    {
        string path = $"{ApiPath.Group(context.Group)}?statistics=false";
        GroupInfo group = await context.Client.GetAsync(path, ClusterJsonContext.Default.GroupInfo, cancellationToken);
        if (group.HasLoader) return;
        throw new CommandException(
            ExitCode.Usage,
            $"The group '{context.Group}' has no origin to load keys from.",
            "Select another group with --group or PINYON_GROUP. To store the entries of a dump, use 'pinyon load'.");
    }

    /// <summary>Returns the members' report of the header that prevents caching, if the token may read one.</summary>
    private static async Task<string?> FindAdviceAsync(CommandContext context, CancellationToken cancellationToken)
    {
        try
        {
            ClusterInfo cluster =
                await context.Client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
            return cluster.GetReports().SelectMany(node => node.Problems)
                .Where(problem => problem.Code is HealthProblem.UncachedOrigin)
                .Select(problem => problem.Message)
                .FirstOrDefault(message => message.Contains($"'{context.Group}'", StringComparison.Ordinal));
        }
        catch (NodeException)
        {
            return null;
        }
    }

    private static void Report(CommandContext context, WarmSummary summary, int keys)
    {
        Terminal terminal = context.Terminal;
        if (context.IsJson)
        {
            terminal.WriteJson(summary, KeyJsonContext.Default.WarmSummary);
            return;
        }

        terminal.Out.WriteLine(
            $"Cached {summary.Cached:N0} of {FormatKeys(keys)}: {summary.NotFound:N0} not found, "
            + $"{summary.Uncacheable:N0} not cacheable, {summary.Failed:N0} failed.");
        if (summary.FirstNotFound is { } missing) terminal.Warn($"The first key that was not found is '{missing}'.");
        if (summary.FirstFailure is { } failure) terminal.Warn($"The first key that failed is {failure}");
        if (summary.Dropped > 0)
        {
            terminal.Warn(
                $"{FormatKeys(summary.Dropped)} did not stay in the cache until the end.",
                "Add memory or members, raise the group's limits or lifetime, or warm fewer keys.");
        }
    }

    private List<byte[]> ReadKeys(CommandContext context)
    {
        string path = context.Arguments.GetValue(_file) ?? "-";
        if (path is not "-")
        {
            if (!File.Exists(path)) throw new CommandException(ExitCode.Usage, $"There is no file '{path}'.");

            // A spreadsheet keeps its file open for writing.
            using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
            return KeyListReader.Read(path, file);
        }

        return context.Terminal.IsInputTerminal
            ? throw new CommandException(ExitCode.Usage, "Give a file with one key per line, or use a pipe.")
            : KeyListReader.Read("the input", context.Terminal.Input);
    }
}
