using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Primitives;

namespace Pinyon.Cli.Keys;

/// <summary><c>pinyon invalidate</c>: removes a group's entries by tag, by key prefix, or all of them.</summary>
internal sealed class InvalidateCommand : CliCommand
{
    private readonly Option<string[]> _tag = new("--tag")
    {
        Description = "Remove the entries that have this tag. Repeat the option for more tags.",
    };

    private readonly Option<string?> _prefix =
        TextOption("--prefix", "text", "Remove the entries whose keys begin with this.");

    private readonly Option<bool> _all = Switch("--all", "Remove all entries of the group.");

    private readonly Option<bool> _yes = Switch("--yes", "Do not ask for confirmation of --all.");

    public InvalidateCommand()
        : base("invalidate", "Remove entries by tag, by key prefix, or all.")
    {
        Add(_tag);
        Add(_prefix);
        Add(_all);
        Add(_yes);
    }

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        ParseResult arguments = context.Arguments;
        RequireAtMostOne(arguments, _tag, _prefix, _all);
        string[] tags = arguments.GetValue(_tag) ?? [];
        var invalidation = new Invalidation(
            context.Group,
            tags is [var only] ? only : null,
            tags.Length > 1 ? tags : null,
            arguments.GetValue(_prefix),
            arguments.GetValue(_all));
        (string operation, string entries) = invalidation switch
        {
            { Tag: { } tag } => ("invalidate".With("tag", tag), $"the entries with the tag '{tag}'"),
            { Tags: not null } => ("invalidate".WithEach("tag", tags), $"the entries with any of {tags.Length} tags"),
            { Prefix: { } prefix } => ("invalidate".With("prefix", prefix), $"the keys that begin with '{prefix}'"),
            { All: true } => ("clear", "all entries"),
            _ => throw new CommandException(ExitCode.Usage, "Select the entries with --tag, --prefix or --all."),
        };
        if (invalidation.All && !arguments.GetValue(_yes)) await ConfirmAsync(context, cancellationToken);

        var request = new NodeRequest(HttpMethod.Post, $"{ApiPath.Group(context.Group)}/{operation}");
        using NodeResponse response = await context.Client.SendAsync(request, cancellationToken);
        if (context.IsJson)
        {
            context.Terminal.WriteJson(invalidation, KeyJsonContext.Default.Invalidation);
        }
        else
        {
            context.Terminal.Out.WriteLine(SafeText.Escape($"Removed {entries} from the group '{context.Group}'."));
        }

        return ExitCode.Success;
    }

    private static async Task ConfirmAsync(CommandContext context, CancellationToken cancellationToken)
    {
        Terminal terminal = context.Terminal;
        if (!terminal.IsInputTerminal)
        {
            throw new CommandException(ExitCode.Usage, "--all needs confirmation. Without a terminal, add --yes.");
        }

        string question = $"Remove all entries of the group '{context.Group}' at {context.Client.Address}? [y/N] ";
        terminal.Error.Write(SafeText.Escape(question));

        // A read of standard input cannot be cancelled, so Ctrl+C abandons it.
        using var reader = new StreamReader(terminal.Input, leaveOpen: true);
        string? answer = null;
        try
        {
            answer = await Task.Run(reader.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        }
        finally
        {
            // Ctrl+C and Ctrl+D leave the cursor on the line of the question.
            if (answer is null) terminal.Error.WriteLine();
        }

        if (answer?.Trim().ToLowerInvariant() is not ("y" or "yes"))
        {
            throw new CommandException(ExitCode.Interrupted, "Nothing was removed.");
        }
    }
}
