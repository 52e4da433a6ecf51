using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Members;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Leave;

/// <summary>Makes the node at <c>--node</c> leave the cluster, and reports the outcome of its migration.</summary>
internal sealed class LeaveCommand : CliCommand
{
    private readonly Argument<string?> _name = new("name")
    {
        Description = "The name that the node at --node must have, as a safeguard.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly Option<bool> _force = Switch("--force", "Leave even if no other member can take the entries.");

    public LeaveCommand()
        : base("leave", "Migrate the node's entries to other members, and stop the node.")
    {
        Add(_name);
        Add(_force);
    }

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        ClusterInfo cluster =
            await context.Client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
        NodeInfo node = cluster.Members.FirstOrDefault(member => member.Name == cluster.Self)?.Report
            ?? throw NodeException.FromInvalidResponse(context.Client.Address);
        ThrowIfUnintended(context, cluster, node);

        LeaveResult result = await LeaveAsync(context, node, cancellationToken);
        if (context.IsJson) context.Terminal.WriteJson(result, ClusterJsonContext.Default.LeaveResult);
        else await context.Terminal.Out.WriteLineAsync(SafeText.Escape(Describe(result)), CancellationToken.None);
        WarnAboutLosses(context.Terminal, result);
        bool hasLosses = result is { Completed: false } or { EvictedEntries: > 0 } or { RefusingMembers.Count: > 0 };
        return hasLosses ? ExitCode.ProblemsFound : ExitCode.Success;
    }

    private static void WarnAboutLosses(Terminal terminal, LeaveResult result)
    {
        if (!result.Completed)
        {
            string slots = Format.Count(result.RemainingSlots, "slot", "slots");
            terminal.Warn(
                $"The migration did not complete, so entries of {slots} may be lost.",
                "The migration stalled for the node's --migration-timeout, or no other member accepted the slots.");
        }

        if (result.EvictedEntries is > 0 and long evicted)
        {
            terminal.Warn(
                $"The other members are full, and evicted {Format.Count(evicted, "entry", "entries")} meanwhile.",
                "To keep all entries, raise --memory or add a node before a node leaves.");
        }

        if (result.RefusingMembers is { Count: > 0 } refusing)
        {
            terminal.Warn(
                $"{Format.Names(refusing)} refused entries that did not fit, which are lost or have fewer replicas.",
                "'pinyon doctor' on a remaining node shows their group and number.");
        }

        if (result.MissingMembers is { Count: > 0 } missing)
        {
            terminal.Warn($"{Format.Names(missing)} did not report whether all entries fit.");
        }
    }

    private void ThrowIfUnintended(CommandContext context, ClusterInfo cluster, NodeInfo node)
    {
        if (context.Arguments.GetValue(_name) is { } name && name != node.Name)
        {
            throw new CommandException(
                ExitCode.ConditionFailed,
                $"The node at {context.Client.Address} is {node.Name}, not {name}.",
                $"Set --node to the HTTP address of {name}.");
        }

        bool hasSuccessor = cluster.Members.Any(member => member.Name != node.Name && CanAcceptSlots(member));
        if (hasSuccessor || node.ServedSlots == 0 || context.Arguments.GetValue(_force)) return;
        throw new CommandException(
            ExitCode.ConditionFailed,
            $"No other member can take the entries of {node.Name}, so they would be lost.",
            "Save them with 'pinyon dump', and add --force to stop the node anyway.");
    }

    private static bool CanAcceptSlots(MemberInfo member) => member switch
    {
        { Report: null } => member.State is "alive" or "slow", // A busy member's report can be late.
        _ => MemberText.GetState(member) is not MemberText.Leaving,
    };

    private static async Task<LeaveResult> LeaveAsync(
        CommandContext context, NodeInfo node, CancellationToken cancellationToken)
    {
        var watcher = new LeaveWatcher(context.Client, context.Time, node);
        try
        {
            return await ProgressDisplay.RunAsync(
                context.Terminal, context.Time, () => watcher.Progress, () => watcher.LeaveAsync(cancellationToken));
        }
        catch (NodeException exception) when (exception.Status is null)
        {
            throw new CommandException(
                ExitCode.Unavailable,
                $"{node.Name} did not report whether its migration completed. {exception.Message}",
                "See the node's log, and run 'pinyon members' on another node.");
        }
        catch (OperationCanceledException)
        {
            context.Terminal.Warn($"Stopped waiting. This does not stop {node.Name} from leaving.");
            throw;
        }
    }

    private static string Describe(LeaveResult result) =>
        $"{result.Name} has left the cluster. It migrated {Format.Count(result.MigratedSlots, "slot", "slots")} "
        + $"and sent {Format.Count(result.MigratedEntries, "entry", "entries")}.";
}
