using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Transactions;

/// <summary>Queued data commands that are sent to one owner together, and run there atomically.</summary>
internal sealed class TransactionPart
{
    /// <summary>Combines commands into one transaction.</summary>
    /// <param name="queue">All queued commands.</param>
    /// <param name="indexes">The positions of the part's commands in the queue, in ascending order.</param>
    /// <param name="watches">The keys that must still have the given change stamps for the commands to run.</param>
    /// <param name="protocol">The protocol of the replies.</param>
    /// <param name="publishes">Whether messages follow the part unless its call fails.</param>
    public TransactionPart(
        List<QueuedCommand> queue,
        int[] indexes,
        KeyValuePair<WatchedKey, ulong>[] watches,
        RespProtocol protocol,
        bool publishes = false)
    {
        Indexes = indexes;
        using var commands = new RespWriter();
        List<CacheKey> keys = [];
        foreach ((WatchedKey watched, ulong stamp) in watches)
        {
            WatchProtocol.WriteCheck(commands, watched.Key, stamp);
            keys.Add(watched.Key);
        }

        commands.Buffer.ExpectedLength = commands.Length + indexes.Sum(index => queue[index].Call.Encoded.Length);
        int writes = 0;
        bool isPlain = watches.Length == 0;
        foreach (int index in indexes)
        {
            var command = (DataCommand)queue[index].Row;
            CommandArguments arguments = queue[index].Call.Arguments;
            commands.WriteRaw(arguments.Encoded);
            keys.AddRange(command.GetKeys(arguments));
            ProcedureKind kind = command.GetKind(arguments);
            if (kind is not ProcedureKind.ReadOnly) writes += command.Route is DataRoute.MultiSet ? 2 : 1;
            isPlain &= kind is ProcedureKind.PlainWrite;
            ReturnsValues |= command.ReturnsValue && kind is not ProcedureKind.PlainWrite;
        }

        // A read among plain writes forbids resending the part, because the read would then see those writes.
        ProcedureKind combined =
            isPlain ? ProcedureKind.PlainWrite : GetKind(indexes.Select(index => queue[index]), watches.Length > 0);
        Call = RespProcedure.CreateCall(combined, [.. keys.Distinct()], commands.Detach(), protocol);

        // A single write other than MSET is refused as a whole anyway, but its call would still succeed.
        bool isAtomic = writes > 1 || (writes == 1 && publishes);
        StandaloneCall = isAtomic ? Call with { Name = Call.Name + RespProcedure.AtomicSuffix } : Call;
    }

    /// <summary>The positions of the part's commands in the queue.</summary>
    public int[] Indexes { get; }

    /// <summary>Whether the replies can contain stored values, and can therefore be large.</summary>
    public bool ReturnsValues { get; }

    /// <summary>The call within a distributed transaction.</summary>
    public ProcedureCall Call { get; }

    /// <summary>The call if the part is the whole transaction, and must therefore reserve its memory itself.</summary>
    public ProcedureCall StandaloneCall { get; }

    /// <summary>Returns what queued commands do as a whole, in a transaction that is never resent.</summary>
    /// <param name="commands">The commands.</param>
    /// <param name="hasWatches">Whether the transaction depends on watched keys.</param>
    public static ProcedureKind GetKind(IEnumerable<QueuedCommand> commands, bool hasWatches)
    {
        QueuedCommand[] writes = [.. commands.Where(static queued => queued.Row.Has(CommandFlags.Write))];
        if (writes.Length == 0) return ProcedureKind.ReadOnly;
        return hasWatches || writes.Any(IsUpdate) ? ProcedureKind.Update : ProcedureKind.Unrepeatable;

        static bool IsUpdate(QueuedCommand queued) => queued.Row is DataCommand data
            ? data.GetKind(queued.Call.Arguments) is ProcedureKind.Update
            : queued.Row is ForwardableCommand;
    }

    /// <summary>Returns whether a command needs nothing but its keys, so that their owner can run it.</summary>
    public static bool CanContain(QueuedCommand queued) =>
        queued.Row is DataCommand data && data.FindSessionHandler(queued.Call.Arguments) is null;
}
