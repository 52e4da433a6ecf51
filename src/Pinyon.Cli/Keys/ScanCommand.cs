using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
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
        string path = $"{ApiPath.Group(context.Group)}/keys?count=10000"
            .With("prefix", arguments.GetValue(_prefix))
            .With("match", arguments.GetValue(_match));
        long remaining = arguments.GetValue(_limit) ?? long.MaxValue;
        string? cursor = null;
        do
        {
            ScanKeysResponse page = await context.Client.GetAsync(
                path.With("cursor", cursor), RestJsonContext.Default.ScanKeysResponse, cancellationToken);
            Print(context, page.Keys.Take((int)Math.Min(remaining, page.Keys.Count)));
            remaining -= page.Keys.Count;
            cursor = page.Cursor;
        }
        while (cursor is not null && remaining > 0);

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
        context.Terminal.Out.Write(string.Concat(keys.Select(key => SafeText.Escape(key.GetKeyBytes()) + "\n")));
    }
}
