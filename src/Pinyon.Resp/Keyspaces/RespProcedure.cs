using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Timing;
using Pinyon.Transactions;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Runs data commands in the three places where their keys can be: on the client's own node, at another owner that
/// received the commands in a transaction, and on a snapshot.
/// </summary>
/// <remarks>
/// A transaction's argument is one byte with the client's protocol version, followed by the commands as the client sent
/// them. The result is their replies, ready to be copied to the client.
/// </remarks>
/// <param name="commands">The table in which received commands are looked up.</param>
/// <param name="clock">The node's conversion between expiration times and Unix times.</param>
internal sealed class RespProcedure(CommandTable commands, UnixClock clock)
{
    /// <summary>The procedure's name in the <see cref="ProcedureTable"/>.</summary>
    public const string Name = "resp";

    /// <summary>
    /// The size up to which a read-only command copies values directly into a connection's output, in bytes.
    /// </summary>
    private const int MaxLocalReadLength = 256 << 10;

    [ThreadStatic]
    private static CommandParser? _parser;

    private readonly SnapshotExecutor _snapshots = new(clock);

    /// <summary>Receives the changes that commands make, or null if nobody listens.</summary>
    public IKeyspaceObserver? Observer { get; set; }

    /// <summary>Creates the transaction that runs one or more concatenated commands at their keys' owner.</summary>
    public static PeerItem CreateItem(ReadOnlySpan<byte> encodedCommands, CacheKey[] keys, RespProtocol protocol)
    {
        byte[] argument = [(byte)protocol, .. encodedCommands];
        return new PeerTransaction(Name, keys).ToItem(argument);
    }

    /// <summary>Runs a command at once, if this node owns its keys and nothing has to be awaited.</summary>
    /// <returns>False if nothing was changed or written, and the command must be routed.</returns>
    public bool TryRunLocally(CacheGroup group, DataCommand command, CommandArguments arguments, RespWriter reply)
    {
        TransactionKind kind = command.GetKind(arguments);
        using Transaction transaction = group.CreateTransaction(kind);
        int keyCount = command.CountKeys(arguments);
        for (int i = 0; i < keyCount; i++) transaction.Declare(command.GetKey(arguments, i));
        if (!transaction.TryBegin()) return false;

        int start = reply.Length;
        long room = kind is TransactionKind.ReadOnly ? MaxLocalReadLength : transaction.MaxResultLength;
        try
        {
            command.Handler(arguments, new Keyspace(transaction, clock, Observer, start + room), reply);
        }
        catch (CacheException exception)
        {
            reply.Truncate(start);
            if (kind is TransactionKind.ReadOnly) return false;
            reply.WriteError(FailureErrors.ToError(exception));
        }

        return true;
    }

    /// <summary>Runs the commands of a transaction that a member sent. This is the registered procedure.</summary>
    /// <exception cref="InvalidDataException">The argument is malformed.</exception>
    public ReadOnlyMemory<byte> Run(ITransactionView view, ReadOnlyMemory<byte> argument) =>
        Run(view, argument.Span, Observer);

    /// <summary>
    /// Returns the replies to a routed transaction. If the transaction could not run at one owner, runs it on a
    /// snapshot.
    /// </summary>
    /// <exception cref="CacheException">The transaction failed.</exception>
    public ValueTask<ReadOnlyMemory<byte>> GetRepliesAsync(
        CacheGroup group,
        TransactionKind kind,
        PeerItem item,
        PeerResult result,
        CancellationToken cancellationToken) =>
        result.Status is PeerStatus.SeveralOwners or PeerStatus.NoSuchProcedure
            ? RunOnSnapshotAsync(group, kind, item, cancellationToken)
            : new(TransactionResults.GetValue(result));

    /// <summary>Runs a transaction's commands on a snapshot of their keys, and returns the replies.</summary>
    /// <exception cref="CacheException">The keys could not be read or written.</exception>
    public ValueTask<ReadOnlyMemory<byte>> RunOnSnapshotAsync(
        CacheGroup group, TransactionKind kind, PeerItem item, CancellationToken cancellationToken) =>
        _snapshots.RunAsync(
            group,
            kind,
            item.Transaction!.Keys,
            AccessesValues(item.Value.Span[1..]),
            (view, events) => Run(view, item.Value.Span, events),
            Observer,
            cancellationToken);

    private byte[] Run(ITransactionView view, ReadOnlySpan<byte> argument, IKeyspaceObserver? observer)
    {
        if (argument is not [(byte)RespProtocol.Resp2 or (byte)RespProtocol.Resp3, .. ReadOnlySpan<byte> rest])
        {
            throw new InvalidDataException("The transaction names no supported version of RESP.");
        }

        using var replies = new RespWriter((RespProtocol)argument[0]);
        var keyspace = new Keyspace(view, clock, observer, view.MaxResultLength);
        while (!rest.IsEmpty)
        {
            CommandArguments arguments = Parse(rest, out int consumed);
            rest = rest[consumed..];
            if (WatchProtocol.IsStep(arguments))
            {
                if (!WatchProtocol.Execute(arguments, keyspace, replies)) return [];
                continue;
            }

            int start = replies.Length;
            string? error = Execute(arguments, keyspace, replies);
            if (error is null && replies.Length <= view.MaxResultLength) continue;
            replies.Truncate(start);
            replies.WriteError(error ?? KeyspaceErrors.RepliesTooLarge);
        }

        return replies.ToArray();
    }

    // Returns an error text if the command is invalid or fails. The sender may run another version of Pinyon, so an
    // unknown command is an ordinary error.
    private string? Execute(CommandArguments arguments, Keyspace keyspace, RespWriter replies)
    {
        if (commands.Resolve(arguments, out string? error) is not DataCommand command)
        {
            return error ?? "ERR the command cannot run at a key's owner";
        }

        try
        {
            command.Handler(arguments, keyspace, replies);
            return null;
        }
        catch (CacheException exception)
        {
            return FailureErrors.ToError(exception);
        }
    }

    private bool AccessesValues(ReadOnlySpan<byte> encodedCommands)
    {
        while (!encodedCommands.IsEmpty)
        {
            CommandArguments arguments = Parse(encodedCommands, out int consumed);
            if (commands.Resolve(arguments, out _) is DataCommand { AccessesValue: true }) return true;
            encodedCommands = encodedCommands[consumed..];
        }

        return false;
    }

    // Parses the first command. Its arguments are valid until this thread parses the next one.
    private static CommandArguments Parse(ReadOnlySpan<byte> encodedCommands, out int consumed)
    {
        CommandParser parser = _parser ??= new CommandParser();
        parser.Reset();
        parser.Trim();
        ParseStatus status = parser.Parse(encodedCommands, out CommandArguments arguments, out consumed);
        return status is ParseStatus.Complete && arguments.Count > 0
            ? arguments
            : throw new InvalidDataException("The transaction contains a malformed command.");
    }
}
