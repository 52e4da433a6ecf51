using System.Net;
using Pinyon.Procedures;

namespace Pinyon.Resp.Connections;

/// <summary>The settings of a <see cref="RespServer"/>.</summary>
internal sealed record RespOptions
{
    /// <summary>The highest default of <see cref="MaxPushBytes"/>.</summary>
    public const int MaxDefaultPushBytes = 32 << 20;

    /// <summary>A command may have one argument per this many bytes of <see cref="MaxCommandBytes"/>.</summary>
    public const int BytesPerArgument = 64;

    /// <summary>A transaction may have one key per this many bytes of <see cref="MaxCommandBytes"/>.</summary>
    public const int BytesPerTransactionKey = 1024;

    /// <summary>The lowest value of <see cref="MaxTransactionKeys"/>.</summary>
    public const int MinTransactionKeys = 4096;

    /// <summary>The lowest value of <see cref="MaxScriptBytes"/>.</summary>
    public const int MinScriptBytes = 8 << 20;

    /// <summary>The default of <see cref="ScriptTimeout"/>.</summary>
    public static readonly TimeSpan DefaultScriptTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The maximum number of connections on all listeners.</summary>
    public int MaxConnections { get; init; } = 10_000;

    /// <summary>The memory that all connections share for large commands, unsent replies and queued work.</summary>
    public long BufferBytes { get; init; } = 256 << 20;

    /// <summary>The maximum size of one encoded command.</summary>
    public int MaxCommandBytes { get; init; } = 64 << 20;

    /// <summary>The maximum number of arguments of one command.</summary>
    public int MaxArguments => MaxCommandBytes / BytesPerArgument;

    /// <summary>The maximum number of keys, and of queued commands, that are processed in one step.</summary>
    public int MaxTransactionKeys =>
        Math.Clamp(MaxCommandBytes / BytesPerTransactionKey, MinTransactionKeys, ProcedureCall.MaxKeys);

    /// <summary>
    /// The size of the waiting commands at which a connection stops receiving from a client that does not read. It is a
    /// little more than a quarter of the buffers, which is the documented size of a pipeline.
    /// </summary>
    public long MaxWaitingCommandBytes => BufferBytes * 3 / 10;

    /// <summary>The maximum size of the push messages that wait for one slow client.</summary>
    public int MaxPushBytes
    {
        get => field > 0 ? field : (int)Math.Min(BufferBytes / 4, MaxDefaultPushBytes);
        init;
    }

    /// <summary>The memory that all running scripts share. Loaded scripts may use a quarter as much.</summary>
    public long MaxScriptBytes => Math.Max(BufferBytes / 2, MinScriptBytes);

    /// <summary>Whether this node runs Lua scripts, for its own clients and for other members.</summary>
    public bool RunsScripts { get; init; } = true;

    /// <summary>The time after which a script is stopped, including its waits. Routed writes extend it.</summary>
    public TimeSpan ScriptTimeout { get; init; } = DefaultScriptTimeout;

    /// <summary>
    /// The ID of the first connection. Nodes should have distant numbers, so that an ID from another node, or from
    /// before a restart, cannot name the wrong connection in CLIENT TRACKING or CLIENT KILL.
    /// </summary>
    public long FirstSessionId { get; init; } = 1;

    /// <summary>Checks the tokens of clients, or null if clients need none.</summary>
    public IRespAuthenticator? Authenticator { get; init; }

    /// <summary>
    /// Receives the remote and the local endpoint of a new connection, and returns the reason to refuse it, or null.
    /// </summary>
    public Func<EndPoint?, EndPoint?, string?>? FindDenial { get; init; }

    /// <summary>
    /// Counts a new connection against a limit that it shares with the host's other ports. The result is disposed when
    /// the connection closes; null refuses the connection.
    /// </summary>
    public Func<IDisposable?>? AcquirePermit { get; init; }
}
