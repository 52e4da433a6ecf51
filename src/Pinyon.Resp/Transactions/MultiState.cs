using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// A session's watched keys, and the commands that it has queued since <c>MULTI</c>. Unless they are small, their
/// memory counts against the server's buffer budget until the state is disposed.
/// </summary>
internal sealed class MultiState(RespSession session) : IDisposable
{
    /// <summary>The maximum number of keys that a session can watch, unless a transaction may have fewer.</summary>
    public const int MaxWatchedKeys = 10_000;

    /// <summary>The estimated memory for a queued command or watched key, in addition to its bytes.</summary>
    private const int BytesPerItem = 128;

    /// <summary>The memory for the position of one argument of a queued command.</summary>
    private const int BytesPerArgument = 8;

    private readonly RespOptions _options = session.Server.Options;
    private long _bytes;

    /// <summary>The number of keys in the queued commands, including repeated keys.</summary>
    public int QueuedKeys { get; private set; }

    /// <summary>Whether commands are being queued.</summary>
    public bool IsOpen { get; set; }

    /// <summary>Whether <c>EXEC</c> is running the queued commands.</summary>
    public bool IsExecuting { get; set; }

    /// <summary>Whether a command was refused since <c>MULTI</c>, so that <c>EXEC</c> must fail.</summary>
    public bool IsDirty { get; private set; }

    /// <summary>
    /// Whether a <c>WATCH</c> has failed. <c>EXEC</c> then acts as if a key had changed, because a client that
    /// pipelines sends it without having seen the error.
    /// </summary>
    public bool HasFailedWatch { get; set; }

    public List<QueuedCommand> Commands { get; } = [];

    /// <summary>The watched keys, each with its change stamp at the time of its first <c>WATCH</c>.</summary>
    public Dictionary<WatchedKey, ulong> Watches { get; } = [];

    /// <summary>Returns the error for an <c>EXEC</c> that is itself refused with <paramref name="error"/>.</summary>
    public static string ToAbortError(string error)
    {
        const string DefaultCode = "ERR ";
        string reason = error.StartsWith(DefaultCode, StringComparison.Ordinal) ? error[DefaultCode.Length..] : error;
        return $"EXECABORT Transaction discarded because of: {reason}";
    }

    public void MarkDirty() => IsDirty = true;

    /// <summary>
    /// Queues a command whose keys are valid, and writes the reply. A command that is refused makes <c>EXEC</c> fail.
    /// </summary>
    public void Queue(Command command, CommandArguments arguments, RespWriter reply)
    {
        if (TryQueue(command, arguments) is { } error)
        {
            MarkDirty();
            reply.WriteError(error);
        }
        else
        {
            reply.WriteSimpleString("QUEUED"u8);
        }
    }

    /// <summary>Reserves memory for more watched keys. Returns an error text if a limit is reached.</summary>
    public string? TryReserveWatches(IReadOnlyCollection<CacheKey> keys)
    {
        int maxKeys = Math.Min(MaxWatchedKeys, _options.MaxTransactionKeys);
        return Watches.Count + keys.Count > maxKeys
            ? $"ERR a connection can watch at most {maxKeys} keys"
            : TryReserve(keys.Sum(static key => (long)BytesPerItem + key.Bytes.Length));
    }

    public void Dispose()
    {
        if (session.ReservedQueueBytes > 0) session.Server.Buffers.Release(session.ReservedQueueBytes);
        session.ReservedQueueBytes = 0;
    }

    private string? TryQueue(Command command, CommandArguments arguments)
    {
        if (command.Has(CommandFlags.NoMulti)) return "ERR Command not allowed inside a transaction";
        if (IsDirty) return null;
        QueuedKeys += command.Keys.Count(arguments);

        int maxKeys = _options.MaxTransactionKeys;
        if (Commands.Count == maxKeys || QueuedKeys + Watches.Count > maxKeys)
        {
            return $"ERR a transaction can have at most {maxKeys} commands and {maxKeys} keys. "
                + "Split it, or use a pipeline without MULTI.";
        }

        long bytes = BytesPerItem + ((long)BytesPerArgument * arguments.Count) + arguments.Encoded.Length;
        if (TryReserve(bytes) is { } error) return error;

        Commands.Add(new QueuedCommand(command, session.Store(arguments)));
        return null;
    }

    private string? TryReserve(long bytes)
    {
        long total = _bytes + bytes;
        if (total > _options.MaxCommandBytes)
        {
            return $"ERR a transaction and its watched keys can use at most {_options.MaxCommandBytes} bytes. "
                + "Split it, or use a pipeline without MULTI.";
        }

        if (total > ByteBuffer.MaxUncountedBytes)
        {
            // The input buffer releases its reservation when its commands have been queued.
            long addedBytes = total - session.ReservedQueueBytes;
            if (!session.Server.Buffers.TryReserve(addedBytes, replacedBytes: session.ReservedInputBytes)
                && !session.Server.Buffers.TryReserveAlone(addedBytes, session.ReservedQueueBytes))
            {
                return "OOM the memory for queued commands is in use. Retry later, or send a smaller transaction.";
            }

            session.ReservedQueueBytes = total;
        }

        _bytes = total;
        return null;
    }
}

/// <summary>A command that waits for <c>EXEC</c>.</summary>
/// <param name="Row">The command's row in the command table.</param>
/// <param name="Call">The arguments that the client sent.</param>
internal readonly record struct QueuedCommand(Command Row, StoredCommand Call);

/// <summary>A key that a client watches, and the group that was selected at the time.</summary>
internal readonly record struct WatchedKey(CacheGroup Group, CacheKey Key);
