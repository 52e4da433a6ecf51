using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary><c>pinyon delete</c>: removes one key.</summary>
internal sealed class DeleteCommand : KeyCommand
{
    private readonly Option<ulong?> _ifVersion = IfVersion("Delete the entry only if it has this version.");

    private readonly Option<bool> _soft =
        Switch("--soft", "Only expire the entry, so that it is still served if its origin fails.");

    public DeleteCommand()
        : base("delete", "Delete a key.")
    {
        Add(_ifVersion);
        Add(_soft);
    }

    protected override async Task<ExitCode> RunAsync(
        CommandContext context, byte[] key, CancellationToken cancellationToken)
    {
        bool isSoft = context.Arguments.GetValue(_soft);
        string path = ApiPath.Key(context.Group, key);
        var request = new NodeRequest(HttpMethod.Delete, isSoft ? path.With("soft", "true") : path)
        {
            IfVersion = context.Arguments.GetValue(_ifVersion)?.ToString(),
        };
        CommandException? refusal = null;
        try
        {
            using NodeResponse response = await context.Client.SendAsync(request, cancellationToken);
        }
        catch (NodeException exception) when (IsRefusal(exception))
        {
            refusal = request.IfVersion is null
                ? NotFound(context, key)
                : new CommandException(
                    ExitCode.ConditionFailed,
                    $"Not deleted: the key '{SafeText.EscapeKey(key)}' does not have the version "
                        + $"{request.IfVersion}.");
        }

        if (context.IsJson)
        {
            var outcome = new BatchDeleteOutcome { Deleted = refusal is null };
            context.Terminal.WriteJson(WithKey(outcome, key), KeyJsonContext.Default.BatchDeleteOutcome);
            return refusal?.ExitCode ?? ExitCode.Success;
        }

        if (refusal is not null) throw refusal;
        context.Terminal.Out.WriteLine(isSoft ? "Expired." : "Deleted.");
        return ExitCode.Success;
    }
}
