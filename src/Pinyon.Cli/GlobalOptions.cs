using System.CommandLine;
using Pinyon.Cli.Client;

namespace Pinyon.Cli;

/// <summary>The options that all commands accept, and the environment variables that supply their defaults.</summary>
internal sealed class GlobalOptions
{
    private readonly Option<string?> _node = CliCommand.TextOption(
        "--node",
        "url",
        "Any node's HTTP address, as URL or HOST:PORT. "
            + $"[PINYON_NODE, or the node at {NodeAddress.Default} or {LocalNodeFinder.LocalCluster}]");

    private readonly Option<string?> _group = CliCommand.TextOption(
        "--group", "name", "The cache group. [PINYON_GROUP, or default; all groups for top, analyze, dump and load]");

    private readonly Option<bool> _json = CliCommand.Switch("--json", "Print the result as JSON.");

    private readonly Option<TimeSpan?> _timeout = CliCommand.Duration(
        "--timeout", "The time limit of a request, with its retries. [10s, or 60s for dump and load]");

    private readonly Option<string?> _tokenFile = CliCommand.TextOption(
        "--token-file", "file", "A file with the access token. [PINYON_TOKEN_FILE, or the token in PINYON_TOKEN]");

    private readonly Option<string?> _caFile = CliCommand.TextOption(
        "--ca-file", "file", "The PEM certificates to trust for HTTPS. [PINYON_CA_FILE]");

    public void AddTo(Command root)
    {
        foreach (Option option in (Option[])[_node, _group, _json, _timeout, _tokenFile, _caFile])
        {
            option.Recursive = true;
            root.Add(option);
        }
    }

    /// <summary>Reads the options. The caller disposes the client of the returned context.</summary>
    /// <exception cref="CommandException">An option is invalid, or names a file that cannot be read.</exception>
    public async Task<CommandContext> CreateContextAsync(
        ParseResult arguments, CliCommand command, CommandEnvironment environment, CancellationToken cancellationToken)
    {
        string? group = Read(_group, "PINYON_GROUP");
        if (group is "") throw new CommandException(ExitCode.Usage, "--group cannot be empty.");

        string? caFile = Read(_caFile, "PINYON_CA_FILE");
        Uri? address = Read(_node, "PINYON_NODE") is { } node ? NodeAddress.Parse(node, caFile is not null) : null;
        string? token = Credentials.ReadToken(Read(_tokenFile, "PINYON_TOKEN_FILE"), GetVariable("PINYON_TOKEN"));
        TimeSpan timeout = arguments.GetValue(_timeout) ?? command.DefaultTimeout;
        HttpMessageHandler handler = environment.Handler ?? NodeClient.CreateHandler(caFile, timeout);
        address ??= await LocalNodeFinder.FindAsync(handler, caFile is not null, timeout, cancellationToken);
        return new CommandContext
        {
            Arguments = arguments,
            Client = new NodeClient(handler, address, token, timeout, environment.Time),
            Terminal = environment.Terminal,
            Time = environment.Time,
            IsJson = arguments.GetValue(_json),
            SelectedGroup = group,
        };

        string? Read(Option<string?> option, string variable) => arguments.GetValue(option) ?? GetVariable(variable);

        // A variable from a file with Windows line ends has a CR at its end.
        string? GetVariable(string name) =>
            environment.GetVariable(name)?.Trim() is { Length: > 0 } value ? value : null;
    }
}
