using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary><c>pinyon scan</c>: prints the keys of a group, one per line, as the pages of the scan arrive.</summary>
internal sealed class ScanCommand : CliCommand
{
    private readonly Option<string?> _prefix = TextOption("--prefix", "text", "List only keys that begin with this.");

    private readonly Option<string?> _match =
        TextOption("--match", "pattern", "List only keys that match a pattern with *, ? or [a-z].");

    private readonly Option<long?> _limit = new("--limit")
    {
        Description = "Stop after this many keys.",
        HelpName = "count",
        CustomParser = result =>
        {
            if (long.TryParse(result.Tokens[0].Value, out long limit) && limit > 0) return limit;

            result.AddError($"--limit is '{result.Tokens[0].Value}', but must be a whole number above 0.");
            return null;
        },
    };

    public ScanCommand()
        : base("scan", "List the keys of a group.")
    {
        Add(_prefix);
        Add(_match);
        Add(_limit);
    }

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        ParseResult arguments = context.Arguments;
        RequireAtMostOne(arguments, _prefix, _match);
        long remaining = arguments.GetValue(_limit) ?? long.MaxValue;
        IAsyncEnumerable<IReadOnlyList<ScannedKey>> pages = KeyScanner.ScanAsync(
            context.Client, context.Group, arguments.GetValue(_prefix), arguments.GetValue(_match), cancellationToken);
        await foreach (IReadOnlyList<ScannedKey> page in pages)
        {
            Print(context, page.Take((int)Math.Min(remaining, page.Count)));
            remaining -= page.Count;
            if (remaining <= 0) break;
        }

        return ExitCode.Success;
    }

    private static void Print(CommandContext context, IEnumerable<ScannedKey> keys)
    {
        if (context.IsJson)
        {
            Terminal.WriteJsonLines(context.Terminal.Output, keys, KeyJsonContext.Default.ScannedKey);
            return;
        }

        // Keys are escaped in a pipe too. A script would otherwise take a key with a line break for two other keys.
        context.Terminal.Out.Write(string.Concat(keys.Select(key => ToLine(key.GetKeyBytes()) + "\n")));
    }

    // "pinyon warm" would take an unescaped quote at the start of a line for CSV, and "# " for a comment.
    private static string ToLine(ReadOnlySpan<byte> key)
    {
        string text = SafeText.EscapeKey(key);
        return text is ['"', ..] or "#" or ['#', ' ', ..] ? $@"\x{(int)text[0]:x2}{text[1..]}" : text;
    }
}
