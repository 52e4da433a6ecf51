using System.Text;
using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Sends a few gets, sets, deletes and transactions for a simulated client as one <see cref="OrderedBatch"/>, in the
/// way of the Redis front end, and records them in the history.
/// </summary>
internal sealed class PipelineRequest(
    SimulatedClient client, World world, HistoryRecorder history, SimulatedNode node, IReadOnlyList<string> keys)
{
    private const int MaxCommands = 4;

    /// <summary>A limit for the values of a batch at which owners omit values, and reads are repeated.</summary>
    private const long FewValueBytes = 6;

    /// <summary>The share of transactions that also declare a key in another slot.</summary>
    private const double SeveralSlotsShare = 0.25;

    private CacheGroup Group => node.Group;

    public async Task SendAsync()
    {
        long pipeline = world.NextValue();
        Command[] commands =
            [.. Enumerable.Range(0, world.Random.Next(1, MaxCommands + 1)).Select(_ => CreateCommand(pipeline))];
        Command[] routed = [.. commands.SkipWhile(TryRunLocally)];

        long maxValueBytes = world.Random.Next(2) == 0 ? FewValueBytes : long.MaxValue;
        OrderedBatch batch = Group.Api.CreateBatch(routed.Length, maxValueBytes, holdsMisses: false);
        foreach (Command command in routed) batch.Add(command.PeerOperation, command.Item);
        foreach ((int index, Command command) in routed.Index())
        {
            ItemOutcome outcome = await batch.GetOutcomeAsync(index, CancellationToken.None);
            Record(command, outcome, later: routed[(index + 1)..]);
            batch.Release(index);
        }
    }

    private static ProcedureKind GetProcedureKind(Operation operation) => operation switch
    {
        { IsUpdate: true } => ProcedureKind.Update,
        { IsWrite: true } => ProcedureKind.PlainWrite,
        _ => ProcedureKind.ReadOnly,
    };

    private Command CreateCommand(long pipeline)
    {
        Operation operation = BeginOperation() with { Pipeline = pipeline };
        string[] twins = Twins.WithTwin(keys[world.Random.Next(keys.Count)]);
        bool needsTransaction = operation.IsUpdate || (operation.IsWrite && twins.Length > 1);
        if (!needsTransaction && world.Random.Next(4) > 0)
        {
            return CreatePlainCommand(operation, twins[world.Random.Next(twins.Length)]);
        }

        string[] declared = world.Random.NextDouble() < SeveralSlotsShare
            ? [.. twins.Union(Twins.WithTwin(keys[world.Random.Next(keys.Count)]), StringComparer.Ordinal)]
            : twins;
        var transaction = new PeerProcedure(SimulatedProcedure.Name, [.. declared.Select(key => new CacheKey(key))])
        {
            Kind = GetProcedureKind(operation),
        };
        PeerItem item = transaction.ToItem(SimulatedProcedure.CreateArgument(operation, declared));
        return new Command(operation, declared, transaction.Kind.ToOperation(), item);
    }

    private Operation BeginOperation()
    {
        bool isGet = world.Random.NextDouble() < world.Scenario.MoreGets;
        return world.Random.NextDouble() switch
        {
            var choice when isGet || choice < 0.5 => client.Begin(node, OperationKind.Get),
            < 0.75 => client.Begin(node, OperationKind.Set, world.NextValue()),
            < 0.85 => client.Begin(node, OperationKind.Delete),
            _ when world.Scenario.Updates is Updates.None => client.Begin(node, OperationKind.Set, world.NextValue()),
            < 0.95 => client.Begin(node, OperationKind.GetAndSet, world.NextValue()),
            _ => client.Begin(node, OperationKind.GetAndRemove),
        };
    }

    private static Command CreatePlainCommand(Operation operation, string key)
    {
        PeerOperation peerOperation = operation.Kind switch
        {
            OperationKind.Get => PeerOperation.Get,
            OperationKind.Set => PeerOperation.Set,
            _ => PeerOperation.Delete,
        };
        var item = new PeerItem(key, Encoding.ASCII.GetBytes($"{operation.Value}"));
        return new Command(operation, [key], peerOperation, item);
    }

    // Runs a set or a transaction synchronously, unless it needs a request.
    private bool TryRunLocally(Command command)
    {
        PeerItem item = command.Item;
        SetOutcome set = default;
        bool hasRun = command.PeerOperation is PeerOperation.Set
            && Group.Api.Local.TrySet(item.Key.StoreKey, item.Value.Span, timeToLive: 0, out set);
        ItemOutcome outcome = set.Error is { } error
            ? ItemOutcome.FromError(error)
            : new ItemOutcome(new PeerResult(PeerStatus.Stored, Version: set.Version));
        if (item.Procedure is not null && TryRunProcedure(command, out PeerResult result))
        {
            hasRun = true;
            outcome = FailureMapper.ResolveStatus(new ItemOutcome(result));
        }

        if (hasRun) Record(command, outcome, later: []);
        return hasRun;
    }

    private bool TryRunProcedure(Command command, out PeerResult result)
    {
        using ProcedureContext transaction = Group.Api.CreateProcedureContext(GetProcedureKind(command.Operation));
        foreach (string key in command.Keys) transaction.Declare(Encoding.ASCII.GetBytes(key).AsSpan());
        bool hasBegun = transaction.TryBegin();
        result = hasBegun ? new(PeerStatus.Executed, SimulatedProcedure.Run(transaction, command.Item.Value)) : default;
        return hasBegun;
    }

    private void Record(Command command, ItemOutcome outcome, Command[] later)
    {
        Operation ended = client.Ended(command.Operation, outcome.Error);
        if (outcome.Result.Status is PeerStatus.SeveralOwners or PeerStatus.NeedsTransaction)
        {
            // Only a plain write is repeated after a lost reply, so only its first attempt can have been applied.
            bool isPlainWrite = command.PeerOperation is PeerOperation.WriteProcedure;
            ended = ended with { Outcome = isPlainWrite ? OperationOutcome.Unknown : OperationOutcome.Failed };
        }

        long?[] found = ended.IsCertain ? ReadValues(command, outcome.Result) : new long?[command.Keys.Length];
        foreach ((string key, long? value) in command.Keys.Zip(found))
        {
            // Unlike the order of writes, this holds even during a failure.
            bool isFromLaterWrite = value is not null && Array.Exists(later, each => each.Operation.Value == value);
            isFromLaterWrite.ShouldBeFalse($"{ended.Client} has found the value of a later command in '{key}'.");
            history.Add(key, ended switch
            {
                { IsUpdate: true } => ended with { Before = value },
                { IsWrite: false } => ended with { Value = value },
                _ => ended,
            });
        }
    }

    // Returns the value that a command has found in each of its keys. A plain write returns none.
    private static long?[] ReadValues(Command command, PeerResult result)
    {
        if (command.Item.Procedure is null)
        {
            bool hasValue = command.PeerOperation is PeerOperation.Get && result.Status is PeerStatus.Found;
            return [hasValue ? long.Parse(result.Value.Span) : null];
        }

        result.Status.ShouldBe(PeerStatus.Executed);
        return command.PeerOperation is PeerOperation.WriteProcedure
            ? new long?[command.Keys.Length]
            : SimulatedProcedure.ParseResult(result.Value.Span);
    }

    /// <summary>An operation on one or more keys, and the request that executes it.</summary>
    private sealed record Command(Operation Operation, string[] Keys, PeerOperation PeerOperation, PeerItem Item);
}
