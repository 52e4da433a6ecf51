using System.CommandLine;
using Pinyon.Primitives;

namespace Pinyon.Cli;

/// <summary>A subcommand of <c>pinyon</c>.</summary>
/// <remarks>Every run constructs all subcommands, so a constructor should only declare options.</remarks>
internal abstract class CliCommand(string name, string description) : Command(name, description)
{
    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);

    /// <summary>The timeout of each request if the user gives no <c>--timeout</c>.</summary>
    public virtual TimeSpan DefaultTimeout => TimeSpan.FromSeconds(10);

    /// <summary>Creates an option that takes no value.</summary>
    public static Option<bool> Switch(string name, string description) =>
        new(name) { Description = description, Arity = ArgumentArity.Zero };

    /// <summary>Creates an option that takes text. Help shows <paramref name="valueName"/> for the text.</summary>
    public static Option<string?> TextOption(string name, string valueName, string description) =>
        new(name) { Description = description, HelpName = valueName };

    /// <summary>Creates an option that takes a positive duration of at most a day, such as <c>500ms</c>.</summary>
    public static Option<TimeSpan?> Duration(string name, string description) => new(name)
    {
        Description = description,
        HelpName = "duration",
        CustomParser = result =>
        {
            string text = result.Tokens[0].Value;
            bool isDuration = Quantity.TryParseDuration(text, out TimeSpan duration);
            if (isDuration && duration > TimeSpan.Zero && duration <= MaxDuration) return duration;

            result.AddError($"{name} is '{text}', but must be a duration from 1ms to 24h, such as 500ms or 30s.");
            return null;
        },
    };

    /// <summary>Runs the command.</summary>
    /// <param name="context">The parsed arguments, the client and the terminal.</param>
    /// <param name="cancellationToken">Is cancelled by Ctrl+C and SIGTERM.</param>
    /// <exception cref="CommandException">The command failed.</exception>
    public abstract Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken);

    /// <summary>Throws a usage error if the user gave more than one of <paramref name="options"/>.</summary>
    protected static void RequireAtMostOne(ParseResult arguments, params Option[] options)
    {
        Option[] given = Array.FindAll(options, option => arguments.GetResult(option) is { Implicit: false });
        if (given.Length > 1)
        {
            throw new CommandException(ExitCode.Usage, $"{given[0].Name} cannot be combined with {given[1].Name}.");
        }
    }
}
