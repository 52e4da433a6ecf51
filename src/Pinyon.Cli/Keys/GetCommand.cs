using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary>
/// <c>pinyon get</c>: prints a key's value. A pipe or file receives the unchanged bytes, and a terminal receives
/// escaped text. A value that is cached in slices is only streamed, because it may not fit into memory.
/// </summary>
internal sealed class GetCommand : KeyCommand
{
    private readonly Option<bool> _noLoad = Switch("--no-load", "Do not load a missing key from the group's origin.");

    public GetCommand()
        : base("get", "Print the value of a key.") => Add(_noLoad);

    protected override async Task<ExitCode> RunAsync(
        CommandContext context, byte[] key, CancellationToken cancellationToken)
    {
        string path = ApiPath.Key(context.Group, key);
        if (context.Arguments.GetValue(_noLoad)) path = path.With("load", "false");
        try
        {
            using NodeResponse response =
                await context.Client.SendAsync(new NodeRequest(HttpMethod.Get, path), cancellationToken);

            // Another web server at the address could answer with a page, which a script would take for the value.
            if (response.Version is null) throw NodeException.FromInvalidResponse(context.Client.Address);
            if (response.IsStale) context.Terminal.Warn("The value is stale, because its origin fails or hangs.");
            await PrintAsync(context, key, response);
            return ExitCode.Success;
        }
        catch (NodeException exception) when (IsRefusal(exception))
        {
            if (!context.IsJson) throw NotFound(context, key);
            PrintJson(context.Terminal, key, new BatchGetOutcome { Found = false });
            return ExitCode.NotFound;
        }
    }

    private static async Task PrintAsync(CommandContext context, byte[] key, NodeResponse response)
    {
        Terminal terminal = context.Terminal;
        if (response is { IsFile: true, Length: { } length } && (context.IsJson || terminal.IsOutputTerminal))
        {
            throw new CommandException(
                ExitCode.Usage,
                $"The key holds a file of {Quantity.FormatSize(length)}, which is too large for a terminal or JSON.",
                "Redirect the output to a file or a pipe, without --json.");
        }

        if (context.IsJson)
        {
            PrintJson(terminal, key, new BatchGetOutcome
            {
                Found = true,
                Value = await response.ReadBytesAsync(),
                ContentType = response.ContentType,
                Version = response.Version,
                TtlMs = response.TimeToLive,
            });
        }
        else if (terminal.IsOutputTerminal)
        {
            string text = SafeText.EscapeLines((await response.ReadBytesAsync()).Span);
            terminal.Out.Write(text.EndsWith('\n') ? text : text + "\n");
        }
        else
        {
            await response.CopyToAsync(terminal.Output.Write);
        }
    }

    private static void PrintJson(Terminal terminal, byte[] key, BatchGetOutcome outcome) =>
        terminal.WriteJson(WithKey(outcome, key), KeyJsonContext.Default.BatchGetOutcome);
}
