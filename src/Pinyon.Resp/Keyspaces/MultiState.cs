using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// A session's watched keys, and the commands that it has queued since <c>MULTI</c>. Their memory counts against the
/// server's buffer budget until the state is disposed.
/// </summary>
internal sealed class MultiState(RespServer server) : IDisposable
{
    /// <summary>The maximum number of keys that a session can watch.</summary>
    public const int MaxWatchedKeys = 10_000;

    /// <summary>The maximum number of queued commands.</summary>
    public const int MaxCommands = 50_000;

    /// <summary>The estimated memory for a queued command or watched key, in addition to its bytes.</summary>
    private const int BytesPerItem = 128;

    /// <summary>The memory for the position of one argument of a queued command.</summary>
    private const int BytesPerArgument = 8;

    private long _reservedBytes;
    private int _queuedKeys;

    /// <summary>Whether commands are being queued.</summary>
    public bool IsOpen { get; set; }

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

    /// <summary>Queues a command and writes the reply. A command that is refused makes <c>EXEC</c> fail.</summary>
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
    public string? TryReserveWatches(IReadOnlyCollection<CacheKey> keys) => Watches.Count + keys.Count > MaxWatchedKeys
        ? $"ERR a connection can watch at most {MaxWatchedKeys} keys"
        : TryReserve(keys.Sum(static key => (long)BytesPerItem + key.Bytes.Length));

    public void Dispose() => server.Buffers.Release(Interlocked.Exchange(ref _reservedBytes, 0));

    private string? TryQueue(Command command, CommandArguments arguments)
    {
        if (command.Has(CommandFlags.NoMulti)) return "ERR Command not allowed inside a transaction";
        if (IsDirty) return null;
        if (command is DataCommand data)
        {
            if (data.FindKeyError(arguments) is { } keyError) return keyError;
            _queuedKeys += data.CountKeys(arguments);
        }

        if (Commands.Count == MaxCommands || _queuedKeys + Watches.Count > PeerTransaction.MaxKeys)
        {
            return $"ERR a transaction can have at most {MaxCommands} commands and {PeerTransaction.MaxKeys} keys. "
                + "Split it, or use a pipeline without MULTI.";
        }

        long bytes = BytesPerItem + ((long)BytesPerArgument * arguments.Count) + arguments.Encoded.Length;
        if (TryReserve(bytes) is { } error) return error;

        Commands.Add(new QueuedCommand(command, arguments.Store()));
        return null;
    }

    private string? TryReserve(long bytes)
    {
        if (_reservedBytes + bytes > server.Options.MaxCommandBytes)
        {
            return $"ERR a transaction and its watched keys can use at most {server.Options.MaxCommandBytes} bytes. "
                + "Split it, or use a pipeline without MULTI.";
        }

        if (!server.Buffers.TryReserve(bytes))
        {
            return "OOM the memory for queued commands is in use. Retry later, or send a smaller transaction.";
        }

        _reservedBytes += bytes;
        return null;
    }
}
