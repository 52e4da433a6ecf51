using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Pinyon.Cli.Analyze;
using Pinyon.Cli.Client;
using Pinyon.Cli.Doctor;
using Pinyon.Cli.Dumps;
using Pinyon.Cli.Keys;
using Pinyon.Cli.Leave;
using Pinyon.Cli.Members;
using Pinyon.Cli.Output;
using Pinyon.Cli.Top;
using Pinyon.Cli.Warm;

namespace Pinyon.Cli;

/// <summary>Parses the command line, runs a subcommand, and turns errors into messages and exit codes.</summary>
internal static class PinyonCommand
{
    private const string Description = "Reads and writes the keys of a Pinyon cluster, and inspects its nodes.";

    /// <summary>The error number EPIPE, which .NET reports as the HRESULT of an <see cref="IOException"/>.</summary>
    private const int BrokenPipe = 32;

    /// <summary>The names that other programs use for the subcommands, for hints in usage errors.</summary>
    private static readonly (string Command, string[] Names)[] Synonyms =
    [
        ("get", ["read", "cat"]),
        ("set", ["put", "add", "write"]),
        ("delete", ["del", "rm", "remove", "unlink"]),
        ("scan", ["keys", "ls", "list"]),
        ("invalidate", ["clear", "flush", "flushdb", "flushall", "purge"]),
        ("warm", ["preload", "prefetch", "prime", "warmup"]),
        ("explain", ["owner", "ttl", "type", "inspect"]),
        ("members", ["status", "info", "nodes", "peers", "cluster"]),
        ("top", ["stats", "monitor"]),
        ("doctor", ["health", "check", "ping"]),
        ("leave", ["stop", "shutdown", "drain"]),
        ("dump", ["save", "backup", "export"]),
        ("load", ["restore", "import"]),
        ("--version", ["version"]),
    ];

    /// <summary>Runs the program.</summary>
    /// <param name="args">The command line, without the program's name.</param>
    /// <param name="environment">The terminal, the environment variables and the clock.</param>
    /// <param name="cancellationToken">Has the same effect as Ctrl+C.</param>
    public static async Task<ExitCode> RunAsync(
        string[] args, CommandEnvironment environment, CancellationToken cancellationToken = default)
    {
        Terminal terminal = environment.Terminal;
        try
        {
            // Keys and values can begin with @, so arguments never name response files.
            var parser = new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false };
            ParseResult arguments = CreateRoot(environment).Parse(ExpandHelp(args), parser);
            ThrowIfInvalid(arguments);

            var invocation = new InvocationConfiguration
            {
                Output = terminal.Out,
                Error = terminal.Error,
                EnableDefaultExceptionHandler = false,
            };
            return (ExitCode)await arguments.InvokeAsync(invocation, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            return ExitCode.Interrupted;
        }
        catch (IOException exception) when (exception.HResult == BrokenPipe)
        {
            return ExitCode.PipeClosed;
        }
        catch (CommandException exception)
        {
            terminal.Warn(exception.Message, exception.Hint);
            return exception.ExitCode;
        }
        catch (Exception exception)
        {
            bool isFileError = exception is IOException or UnauthorizedAccessException;
            terminal.Warn(isFileError ? exception.Message : $"{exception.GetType().Name}: {exception.Message}");
            return ExitCode.Failed;
        }
    }

    private static string[] ExpandHelp(string[] args) => args switch
    {
        [] or ["help"] => ["--help"],
        ["help", var command, ..] => [command, "--help"],
        _ => args,
    };

    /// <summary>Returns the subcommands in the order in which help lists them.</summary>
    private static CliCommand[] CreateCommands() =>
    [
        new GetCommand(),
        new SetCommand(),
        new DeleteCommand(),
        new ScanCommand(),
        new InvalidateCommand(),
        new WarmCommand(),
        new ExplainCommand(),
        new MembersCommand(),
        new TopCommand(),
        new AnalyzeCommand(),
        new DoctorCommand(),
        new LeaveCommand(),
        new DumpCommand(),
        new LoadCommand(),
    ];

    private static Command CreateRoot(CommandEnvironment environment)
    {
        // A RootCommand would take its name from the assembly, and would treat the key "/h" as a request for help.
        var root = new Command("pinyon", Description);
        var options = new GlobalOptions();
        options.AddTo(root);
        root.Add(new HelpOption("--help", "-h"));
        root.Add(new VersionOption());
        foreach (CliCommand command in CreateCommands())
        {
            command.SetAction(async (arguments, cancellationToken) =>
            {
                CommandContext context =
                    await options.CreateContextAsync(arguments, command, environment, cancellationToken);
                using NodeClient client = context.Client;
                return (int)await command.RunAsync(context, cancellationToken);
            });
            root.Add(command);
        }

        return root;
    }

    private static void ThrowIfInvalid(ParseResult arguments)
    {
        Command command = arguments.CommandResult.Command;
        string hint = command is CliCommand
            ? $"Run 'pinyon {command.Name} --help' for usage."
            : "Run 'pinyon --help' for a list of commands.";

        // .NET replaces invalid bytes in an argument with U+FFFD, which would silently change a key or a value.
        if (arguments.Tokens.Any(token => token.Value.Contains('\uFFFD', StringComparison.Ordinal)))
        {
            throw new CommandException(
                ExitCode.Usage,
                "An argument is not valid UTF-8.",
                "Give such a key with --key-base64, and such a value on standard input.");
        }

        if (FindUnknownOption(arguments) is { } option)
        {
            // Only the name is shown, because the text after = can be a secret.
            string name = option.Split('=')[0];
            string advice = name switch
            {
                "--token" => "Set PINYON_TOKEN, or use --token-file.",
                "--host" or "--port" or "-p" or "--url" or "--server" or "--address" => "Use --node HOST:PORT.",
                _ => "Put -- before a key or value that begins with -.",
            };
            throw new CommandException(ExitCode.Usage, $"There is no option {name}. {advice}", hint);
        }

        if (arguments.Action is not ParseErrorAction) return;
        string message = arguments.UnmatchedTokens switch
        {
            [] => arguments.Errors[0].Message,
            [var word, ..] when command is CliCommand => $"'{word}' is not an expected argument.",
            [var word, ..] => DescribeUnknownCommand(word),
        };
        throw new CommandException(ExitCode.Usage, message, hint);
    }

    private static string DescribeUnknownCommand(string word)
    {
        string name = word.ToLowerInvariant();
        return Array.Find(Synonyms, row => row.Command == name || row.Names.Contains(name)).Command is { } meant
            ? $"'{word}' is not a command. Did you mean 'pinyon {meant}'?"
            : $"'{word}' is not a command.";
    }

    /// <summary>
    /// Returns the first unknown option, or null. The parser alone would accept a mistyped option as a key or a value.
    /// </summary>
    private static string? FindUnknownOption(ParseResult arguments)
    {
        TokenType? previous = null;
        foreach (Token token in arguments.Tokens)
        {
            if (token.Type == TokenType.DoubleDash) break;

            bool isPositional = token.Type == TokenType.Argument && !IsOptionValue(token);
            if (isPositional && token.Value is ['-', not (>= '0' and <= '9'), ..]) return token.Value;
            previous = token.Type;
        }

        return null;

        bool IsOptionValue(Token token) => previous == TokenType.Option
            && arguments.CommandResult.Children.Concat(arguments.RootCommandResult.Children)
                .Any(result => result is OptionResult && result.Tokens.Contains(token));
    }
}
