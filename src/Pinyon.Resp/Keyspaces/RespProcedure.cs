using System.Diagnostics.CodeAnalysis;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;
using Pinyon.Transactions;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Runs data commands in the three places where their keys can be: on the client's own node, at another owner that
/// received the commands in a procedure call, and on a snapshot.
/// </summary>
/// <remarks>
/// <para>
/// A procedure call's argument is the commands as the client sent them. The result is their replies, ready to be copied
/// to the client. The procedure's name selects the protocol version of the replies.
/// </para>
/// <para>
/// The client's node cannot know how large the stored values are. A procedure call that would copy more than
/// <see cref="CommandMemory.UnreservedBytes"/> therefore only reports their length, and is sent again when the node has
/// reserved that much <see cref="CommandMemory"/>.
/// </para>
/// </remarks>
/// <param name="commands">The table in which received commands are looked up.</param>
/// <param name="clock">The node's conversion between expiration times and Unix times.</param>
/// <param name="budget">The node's memory for commands on collections.</param>
internal sealed class RespProcedure(CommandTable commands, UnixClock clock, MemoryBudget budget)
{
    /// <summary>The name in the <see cref="ProcedureTable"/> of the procedure that replies in RESP2.</summary>
    public const string Resp2Name = "resp2";

    /// <summary>The name in the <see cref="ProcedureTable"/> of the procedure that replies in RESP3.</summary>
    public const string Resp3Name = "resp3";

    /// <summary>Appended to a procedure's name if a lack of memory must prevent all of its writes.</summary>
    public const string AtomicSuffix = "-atomic";

    /// <summary>The estimated length of a procedure call's replies apart from the stored values in them.</summary>
    private const int FramingBytes = 192 << 10;

    /// <summary>The length of a stored value above which even a fast command on it may need a worker.</summary>
    private const int MaxBriefValueBytes = 16 << 10;

    /// <summary>The number of keys above which merely looking them up exceeds a time slice.</summary>
    private const int MaxBriefKeys = 1_024;

    [ThreadStatic]
    private static CommandParser? _parser;

    public MemoryBudget CollectionBudget => budget;

    /// <summary>Receives the changes that commands make, or null if nobody listens.</summary>
    public IKeyspaceObserver? Observer { get; set; }

    /// <summary>Creates the procedure call that runs one or more concatenated commands at their keys' owner.</summary>
    public static ProcedureCall CreateCall(
        ProcedureKind kind, CacheKey[] keys, ReadOnlyMemory<byte> commands, RespProtocol protocol, bool copies = true)
    {
        string name = protocol is RespProtocol.Resp3 ? Resp3Name : Resp2Name;
        return new(name, kind, keys, commands) { MaxCopiedBytes = copies ? CommandMemory.UnreservedBytes : 0 };
    }

    /// <summary>Creates the procedure call that runs one command at its keys' owner.</summary>
    public static ProcedureCall CreateCall(DataCommand row, StoredCommand command, RespProtocol protocol) =>
        CreateCall(row.GetKind(command.Arguments), row.GetKeys(command.Arguments), command.Encoded, protocol);

    /// <summary>Lets a node run the procedure calls that <c>CreateCall</c> creates.</summary>
    public void Register(ProcedureTable procedures)
    {
        Register(Resp2Name, RespProtocol.Resp2);
        Register(Resp3Name, RespProtocol.Resp3);

        void Register(string name, RespProtocol protocol)
        {
            procedures.Register(name, (view, input) => RunAtOwner(view, input.Span, protocol, isAtomic: false));
            procedures.Register(
                name + AtomicSuffix, (view, input) => RunAtOwner(view, input.Span, protocol, isAtomic: true));
        }
    }

    /// <summary>Runs a command at once, if this node owns its keys and nothing has to be awaited.</summary>
    /// <returns>False if nothing was changed or written, and the command must be routed.</returns>
    /// <remarks><paramref name="cost"/> receives the command's work, in the units of <see cref="WorkMeter"/>.</remarks>
    public bool TryRunLocally(
        CacheGroup group, DataCommand command, in CommandArguments arguments, RespWriter reply, out long cost)
    {
        cost = 0;
        int keyCount = command.CountKeys(arguments);
        if (keyCount > MaxBriefKeys) return false;

        using ProcedureContext context = group.Api.CreateProcedureContext(command.GetKind(arguments));
        int hashedCount = command.Keys.First == 1 ? 1 : 0;
        if (hashedCount == 1) context.Declare(arguments.FirstKey);
        for (int i = hashedCount; i < keyCount; i++) context.Declare(command.GetKey(arguments, i));
        if (!context.TryBegin()) return false;

        bool copiesLittle = !command.CopiesValues(arguments) || CopyEstimate.ReturnsFewItems(command, arguments);
        if (!copiesLittle && NeedsMemory(context, command, arguments)) return false;

        int start = reply.Length;
        if (command.ReturnedItems is not null) context.MaxCopiedBytes = CommandMemory.UnreservedBytes;
        try
        {
            RunHandler(context, command, arguments, reply);
            cost = context.Meter.Cost;
            return true;
        }
        catch (Exception exception) when (exception is ReplyMemoryException or WorkInterruptedException)
        {
            reply.Truncate(start);
            return false;
        }
    }

    /// <summary>Runs a call that names no key, and therefore has no owner, on this node.</summary>
    public void RunWithoutKeys(CacheGroup group, DataCommand command, CommandArguments arguments, RespWriter reply) =>
        RunHandler(new SnapshotView(group, keys: [], clock.EntryTime, maxCopiedBytes: 0), command, arguments, reply);

    /// <summary>
    /// Returns the replies to a routed procedure call. If the call needs memory, reserves the memory and sends the
    /// call again. If it could not run at one owner, runs it on a snapshot.
    /// </summary>
    /// <exception cref="CacheException">The procedure call failed.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> GetRepliesAsync(
        RespSession session, CacheGroup group, ProcedureCall call, ItemOutcome outcome)
    {
        if (outcome.NeedsMemory) outcome = await RepeatWithMemoryAsync(session, group, call, outcome);
        return outcome.CannotRunAtOwner ? await RunHereAsync(session, group, call) : outcome.GetProcedureResult();
    }

    /// <summary>Reserves memory and sends a call again, for as long as its outcome asks for memory.</summary>
    public static async ValueTask<ItemOutcome> RepeatWithMemoryAsync(
        RespSession session, CacheGroup group, ProcedureCall call, ItemOutcome outcome)
    {
        while (outcome.NeedsMemory)
        {
            int bytes = CopyLimit.GetNeededBytes(group, outcome.OmittedLength, call.MaxCopiedBytes);
            await SessionTransaction.ReserveValuesAsync(session, bytes);
            call = call with { MaxCopiedBytes = bytes };
            outcome = (await SessionTransaction.CallAsync(session, group, [call]))[0];
        }

        return outcome;
    }

    /// <summary>Sends a call to the owner of its keys, and returns the replies.</summary>
    /// <exception cref="CacheException">The call failed.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> SendAsync(RespSession session, CacheGroup group, ProcedureCall call)
    {
        if (!group.Api.Local.HasOneOwner(call.Keys)) return await RunHereAsync(session, group, call);
        ItemOutcome outcome = (await SessionTransaction.CallAsync(session, group, [call]))[0];
        return await GetRepliesAsync(session, group, call, outcome);
    }

    /// <summary>Reports the events of commands that have run on a snapshot, once their writes are visible.</summary>
    public void NotifyAfterCommit(
        TransactionCoordinator transaction, CacheGroup group, List<(KeyspaceEvent Event, byte[] Key)> events) =>
        transaction.Effects.Add(() =>
        {
            foreach ((KeyspaceEvent change, byte[] key) in events) Observer?.OnEvent(group.Name, change, key);
            return Task.CompletedTask;
        });

    /// <summary>Returns the keyspace of a command that appends its reply to <paramref name="reply"/>.</summary>
    public Keyspace CreateKeyspace(IProcedureView view, RespWriter reply) =>
        new(view, clock, Observer, (long)reply.Length + view.MaxResultLength, budget);

    /// <summary>Runs a command on a view of its keys, and writes its reply.</summary>
    public void RunHandler(IProcedureView view, DataCommand command, in CommandArguments arguments, RespWriter reply)
    {
        int start = reply.Length;
        Keyspace keyspace = CreateKeyspace(view, reply);
        try
        {
            command.Handler(arguments, keyspace with { IsRepeatable = command.ReturnedItems is not null }, reply);
        }
        catch (CacheException exception)
        {
            reply.Truncate(start);
            reply.WriteError(FailureErrors.ToError(exception));
        }
    }

    // Serves commands whose keys have several owners, and owners that are embedded in an application and therefore
    // know no commands. The keys stay locked from reading their copies until the changes are committed.
    private async ValueTask<ReadOnlyMemory<byte>> RunHereAsync(
        RespSession session, CacheGroup group, ProcedureCall call)
    {
        bool needsNoLock = call is { Kind: ProcedureKind.ReadOnly, Keys.Length: 1 };
        if (needsNoLock) return await RunOnSnapshotAsync(session, group, call, writer: null);

        ReadOnlyMemory<byte> replies = default;
        await SessionTransaction.RunAsync(session, call.Kind, RunAttemptAsync, call.Keys);
        return replies;

        async ValueTask<bool> RunAttemptAsync(SessionTransaction transaction)
        {
            replies = await TryMoveAsync(session, group, call)
                ?? await RunOnSnapshotAsync(session, group, call, transaction.Coordinator);
            return true;
        }
    }

    // Returns null unless the call is a single command that only moves or pops items.
    private async Task<ReadOnlyMemory<byte>?> TryMoveAsync(RespSession session, CacheGroup group, ProcedureCall call)
    {
        CommandArguments arguments = Parse(call.Argument.Span, out int length);
        if (length < call.Argument.Length || call.Keys.All(key => key == call.Keys[0])) return null;
        if (commands.Resolve(arguments, out _) is not DataCommand { RunAcrossOwners: { } run }) return null;
        StoredCommand command = arguments.AttachTo(call.Argument);

        // Running the command on missing keys validates its arguments.
        var empty = new SnapshotView(
            group, call.Keys.Distinct().Select(static key => new KeySnapshot(key)), clock.EntryTime, int.MaxValue);
        ReadOnlyMemory<byte> reply = Run(empty, call.Argument.Span, GetProtocol(call), observer: null);
        if (ItemMover.IsError(reply)) return reply;
        return await run(new ItemMover(command, call, part => SendAsync(session, group, part)));
    }

    private async Task<ReadOnlyMemory<byte>> RunOnSnapshotAsync(
        RespSession session, CacheGroup group, ProcedureCall call, TransactionCoordinator? writer)
    {
        var transfer = new SnapshotTransfer(group, session);
        while (true)
        {
            KeySnapshot[] snapshots = await ReadSnapshotsAsync(session, group, call, transfer);
            long maxCopiedBytes = session.Memory.ValueBytes / SnapshotTransfer.CopiesPerValue;
            (SnapshotView view, ReadOnlyMemory<byte> replies) = await ComputeAsync(session, group, call, meter =>
            {
                IEnumerable<KeySnapshot> copies = snapshots.Select(static snapshot => snapshot.Clone());
                var attempt = new SnapshotView(group, copies, clock.EntryTime, maxCopiedBytes) { Meter = meter };
                return (attempt, Run(attempt, call.Argument.Span, GetProtocol(call), observer: attempt));
            });
            if (view.RefusedBytes > 0)
            {
                await SessionTransaction.ReserveValuesAsync(
                    session, SnapshotTransfer.CopiesPerValue * view.RefusedBytes);
                continue;
            }

            if (writer is null) return replies;
            await transfer.WriteAsync([.. view.Snapshots]);
            NotifyAfterCommit(writer, group, view.Events);
            return replies;
        }
    }

    private Task<KeySnapshot[]> ReadSnapshotsAsync(
        RespSession session, CacheGroup group, ProcedureCall call, SnapshotTransfer transfer)
    {
        CommandArguments arguments = Parse(call.Argument.Span, out int length);
        bool isAlone = length == call.Argument.Length;
        if (!isAlone || commands.Resolve(arguments, out _) is not DataCommand { IsIntersection: true } command)
        {
            return transfer.ReadAsync(call.Keys, GetAccessedKeys(call.Argument.Span));
        }

        Range sources = command.GetSourceKeys(arguments);
        if (call.Keys[sources].Length == 0) return transfer.ReadAsync(call.Keys, valueKeys: []);
        return new IntersectionReader(transfer, query => SendAsync(session, group, query), BuildAsync)
            .ReadAsync(call.Keys, sources, acceptsSortedSets: command.Family is "sorted-set");

        ValueTask<KeySnapshot> BuildAsync(ProcedureCall adding) => ComputeAsync(session, group, call, meter =>
        {
            var snapshot = new KeySnapshot(adding.Keys[0]);
            var view = new SnapshotView(group, [snapshot], clock.EntryTime, int.MaxValue) { Meter = meter };
            bool isRefused = ItemMover.IsError(Run(view, adding.Argument.Span, RespProtocol.Resp2, observer: null));
            return isRefused ? throw CopyLimit.CreateError(group) : snapshot;
        });
    }

    // Runs a call's commands on this node's copies of their keys, on a worker if they take long.
    private static async ValueTask<T> ComputeAsync<T>(
        RespSession session, CacheGroup group, ProcedureCall call, Func<WorkMeter, T> work)
    {
        CancellationToken token = call.Kind is ProcedureKind.ReadOnly ? session.Disconnected : default;
        try
        {
            return await session.Server.Node.Api.Workers.RunInlineFirstAsync(work, group.Api.CreateDeadline(), token);
        }
        catch (TimeoutException)
        {
            throw ItemOutcome.CreateTookTooLongError();
        }
        catch (OperationCanceledException)
        {
            throw ItemOutcome.CreateGoneError();
        }
    }

    // Commands that write to the store can no longer be interrupted, so a call buffers its writes if long work may
    // follow them. It also does if its replies may turn out too large, in which case it must write nothing.
    private ReadOnlyMemory<byte> RunAtOwner(
        IProcedureView view, ReadOnlySpan<byte> input, RespProtocol protocol, bool isAtomic)
    {
        (bool copiesValues, bool followsWrite, bool writesAmongOthers) = Inspect(input);
        bool mayOverflow = copiesValues && writesAmongOthers && MayReturnMuch(view);
        bool mayBeRefused = isAtomic && view is ProcedureContext { CanRunOutOfMemory: true };
        bool needsBuffer = mayBeRefused || mayOverflow || (followsWrite && MayRunLong(view, input));
        using (BufferedView? buffer = needsBuffer ? view.CreateBuffer() : null)
        {
            if (buffer is not null)
            {
                ReadOnlyMemory<byte> replies = Run(buffer, input, protocol, Observer, copiesValues);
                if (mayOverflow && ReplyLimit.IsExceeded(replies.Span)) throw ReplyLimit.CreateTransactionError();
                if (buffer.TryCommitAtOnce()) return replies;
                if (isAtomic) throw new WriteBufferFullException();
            }
        }

        // If the store has refused the buffer, each command gets its own answer. The commands are known to end in time.
        ReadOnlyMemory<byte> result = Run(view, input, protocol, Observer, copiesValues);
        bool endsTransaction = view is BufferedView && result.Length > view.MaxResultLength;
        return endsTransaction ? throw ReplyLimit.CreateTransactionError() : result;
    }

    // The replies before the first write stay within the caller's limit, and so do the replies after it.
    private static bool MayReturnMuch(IProcedureView view) =>
        view is ProcedureContext context && context.MaxCopiedBytes > context.MaxResultLength / 4;

    private ReadOnlyMemory<byte> Run(
        IProcedureView view, ReadOnlySpan<byte> rest, RespProtocol protocol, IKeyspaceObserver? observer) =>
        Run(view, rest, protocol, observer, Inspect(rest).CopiesValues);

    /// <exception cref="InvalidDataException">A command is malformed.</exception>
    private ReadOnlyMemory<byte> Run(
        IProcedureView view, ReadOnlySpan<byte> rest, RespProtocol protocol, IKeyspaceObserver? observer, bool copies)
    {
        long copiedBytes = copies ? EstimateCopiedBytes(view, rest) : 0;
        try
        {
            return view.MayCopy(copiedBytes) ? RunAll(view, rest, protocol, observer, copiedBytes) : default;
        }
        catch (ReplyMemoryException)
        {
            return default;
        }
    }

    private ReadOnlyMemory<byte> RunAll(
        IProcedureView view,
        ReadOnlySpan<byte> rest,
        RespProtocol protocol,
        IKeyspaceObserver? observer,
        long copiedBytes)
    {
        using var replies = new RespWriter(protocol);
        replies.Buffer.ExpectedLength = (int)Math.Min(copiedBytes, view.MaxResultLength) + FramingBytes;
        var keyspace = new Keyspace(view, clock, observer, view.MaxResultLength, budget);
        while (!rest.IsEmpty)
        {
            CommandArguments arguments = Parse(rest, out int consumed);
            rest = rest[consumed..];
            if (WatchProtocol.IsStep(arguments))
            {
                if (!WatchProtocol.Execute(arguments, keyspace, replies)) return WatchProtocol.KeyChanged;
                continue;
            }

            int start = replies.Length;
            string? error = Execute(arguments, keyspace, replies);
            view.EndCommand();
            if (error is null && replies.Length <= view.MaxResultLength) continue;
            replies.Truncate(start);
            replies.WriteError(error ?? ReplyLimit.DescribeCommandError(view.MaxResultLength));
        }

        return replies.Detach();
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
            command.Handler(arguments, keyspace with { IsRepeatable = command.ReturnedItems is not null }, replies);
            return null;
        }
        catch (CacheException exception)
        {
            return FailureErrors.ToError(exception);
        }
    }

    // Returns whether any command copies stored values, whether any follows a command that writes, and whether a
    // command that writes is one of several.
    private (bool CopiesValues, bool FollowsWrite, bool WritesAmongOthers) Inspect(ReadOnlySpan<byte> rest)
    {
        int count = 0;
        bool writes = false;
        bool copiesValues = false;
        bool followsWrite = false;
        while (TryTake(ref rest, out DataCommand? command, out CommandArguments arguments))
        {
            copiesValues |= command.CopiesValues(arguments);
            followsWrite |= command.Has(CommandFlags.Write) && !rest.IsEmpty;
            writes |= command.Has(CommandFlags.Write);
            count++;
        }

        return (copiesValues, followsWrite, writes && count > 1);
    }

    // Returns false if the work after the first write is bounded by the length of the commands themselves.
    private bool MayRunLong(IProcedureView view, ReadOnlySpan<byte> rest)
    {
        if (!view.Meter.IsInline) return true;
        bool hasWritten = false;
        long readBytes = 0;
        while (TryTake(ref rest, out DataCommand? command, out CommandArguments arguments))
        {
            if (hasWritten && !command.Has(CommandFlags.Fast) && command.Route is DataRoute.Procedure) return true;
            hasWritten |= command.Has(CommandFlags.Write);
            for (int i = command.CountKeys(arguments) - 1; i >= 0; i--)
            {
                view.TryPeek(command.GetKey(arguments, i), out EntryMetadata entry);
                readBytes += entry.Length;
                if (entry.Length > MaxBriefValueBytes || readBytes > WorkMeter.SliceCost) return true;
            }
        }

        return false;
    }

    private static bool NeedsMemory(IProcedureView view, DataCommand command, in CommandArguments arguments)
    {
        var copies = new CopyEstimate(view);
        copies.Add(command, arguments, isLast: true);
        return copies.Bytes > CommandMemory.UnreservedBytes;
    }

    private long EstimateCopiedBytes(IProcedureView view, ReadOnlySpan<byte> rest)
    {
        var copies = new CopyEstimate(view);
        while (TryTake(ref rest, out DataCommand? command, out CommandArguments arguments))
        {
            copies.Add(command, arguments, isLast: rest.IsEmpty);
        }

        return copies.Bytes;
    }

    // Returns the keys whose values a snapshot for the commands needs.
    private HashSet<CacheKey> GetAccessedKeys(ReadOnlySpan<byte> rest)
    {
        HashSet<CacheKey> keys = [];
        while (TryTake(ref rest, out DataCommand? command, out CommandArguments arguments))
        {
            if (command.AccessesValue) keys.UnionWith(command.GetKeys(arguments)[command.GetSourceKeys(arguments)]);
        }

        return keys;
    }

    // Removes commands from the start of a call's argument, up to and including the next valid data command.
    private bool TryTake(
        scoped ref ReadOnlySpan<byte> rest,
        [NotNullWhen(true)] out DataCommand? command,
        out CommandArguments arguments)
    {
        command = null;
        arguments = default;
        while (command is null && !rest.IsEmpty)
        {
            arguments = Parse(rest, out int consumed);
            rest = rest[consumed..];
            command = commands.Resolve(arguments, out _) as DataCommand;
        }

        return command is not null;
    }

    private static RespProtocol GetProtocol(ProcedureCall call) =>
        call.Name is Resp3Name ? RespProtocol.Resp3 : RespProtocol.Resp2;

    // Parses the first command. Its arguments are valid until this thread parses the next one.
    private static CommandArguments Parse(ReadOnlySpan<byte> encodedCommands, out int consumed)
    {
        CommandParser parser = _parser ??= new CommandParser();
        parser.Reset();
        parser.Trim();
        ParseStatus status = parser.Parse(encodedCommands, out CommandArguments arguments, out consumed);
        return status is ParseStatus.Complete && arguments.Count > 0
            ? arguments
            : throw new InvalidDataException("The call contains a malformed command.");
    }
}
