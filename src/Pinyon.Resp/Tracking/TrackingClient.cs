using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Tracking;

/// <summary>
/// A connection with CLIENT TRACKING on: reports its reads to the <see cref="ClientTracker"/>, and sends it
/// invalidations. Disposing it turns tracking off.
/// </summary>
internal sealed class TrackingClient(RespSession session, ClientTracker tracker) : IDisposable
{
    /// <summary>The size of the largest command that NOLOOP hides from its own client, in bytes.</summary>
    private const int MaxHiddenWriteBytes = 64 << 10;

    private bool _hasCachingException;

    /// <summary>
    /// The number that marks the client's current or next write in the cluster. The first is a hash with a seed that
    /// differs between processes. All are odd, and therefore never 0.
    /// </summary>
    private ulong _origin = new CacheKey($"{session.Server.Node.Self.Name} {session.Id}").Hash | 1;

    /// <summary>The transaction to whose commands CLIENT CACHING applies, or null.</summary>
    private MultiState? _cachingTransaction;

    public RespSession Session => session;

    /// <summary>The client's options. Only the tracker changes them, under its lock.</summary>
    public TrackingOptions Options { get; set; } = new();

    /// <summary>
    /// The groups whose values the client can have cached since it was last told to drop everything. The tracker's lock
    /// guards the set.
    /// </summary>
    public HashSet<string> CachedGroups { get; } = new(StringComparer.Ordinal) { session.GroupName };

    /// <summary>Whether the connection that should receive the invalidations was found to be closed.</summary>
    public bool IsRedirectBroken { get; set; }

    /// <summary>Whether CLIENT CACHING has reversed the default for the next command or transaction.</summary>
    public bool HasCachingException
    {
        get
        {
            if (_cachingTransaction is null) return _hasCachingException;
            return _cachingTransaction == session.Features.Get<MultiState>();
        }

        set
        {
            _hasCachingException = value;

            // Inside a transaction, CLIENT CACHING applies to all remaining commands of the transaction.
            _cachingTransaction = value && session.Features.Get<MultiState>() is { IsExecuting: true } running
                ? running
                : null;
        }
    }

    /// <summary>
    /// Tracks the keys of a read-only command. Execute the command only after the task has completed.
    /// </summary>
    public ValueTask OnReadingAsync(DataCommand command, CommandArguments arguments)
    {
        bool isTracked = !Options.IsBroadcast && Options.IsOptIn == HasCachingException;
        return isTracked ? tracker.TrackAsync(this, command, arguments) : default;
    }

    /// <summary>Ends the effect of CLIENT CACHING if a command that has just started has used it.</summary>
    public void OnCommandCompleted(Command command)
    {
        if (!HasCachingException) return;
        if (command.Name is "multi") _cachingTransaction = session.Features.Get<MultiState>();
        bool isKept = _cachingTransaction is not null || command.Name.StartsWith("client|", StringComparison.Ordinal);
        if (!isKept) HasCachingException = false;
    }

    /// <summary>
    /// Returns whether a command must run through <see cref="WriteWithOriginAsync"/> because of NOLOOP. Any other write
    /// is reported to its own client too, which is safe.
    /// </summary>
    public bool HidesWrite(DataCommand command, CommandArguments arguments)
    {
        if (!Options.IsNoLoop || !command.Has(CommandFlags.Write)) return false;
        return command.CountKeys(arguments) == 1 && arguments.Encoded.Length <= MaxHiddenWriteBytes;
    }

    /// <summary>Runs a write as a procedure, which carries its origin to the owner, and returns the reply.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> WriteWithOriginAsync(DataCommand command, StoredCommand call)
    {
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        ProcedureCall write = RespProcedure.CreateCall(command, call, session.Protocol) with { Origin = _origin };
        ItemOutcome outcome;
        try
        {
            outcome = await group.Api.CallAsync(write);
        }
        finally
        {
            // Do not hide a report that arrives after the reply. It ends the tracking of a key that the client may
            // have read again by then.
            Interlocked.Add(ref _origin, 2);
        }

        return await session.Server.Features.GetRequired<RespProcedure>()
            .GetRepliesAsync(session, group, write, outcome);
    }

    /// <summary>Returns whether a change comes from the write that this client is waiting for.</summary>
    public bool IsWriting(ulong origin) => origin == Volatile.Read(ref _origin);

    /// <summary>Tells the client that keys of a group have changed, or with null that any key may have.</summary>
    public void Invalidate((string Group, IReadOnlyList<CacheKey> Keys)? change)
    {
        long redirectId = Options.RedirectId;
        RespSession? receiver = redirectId == 0 ? session : session.Server.FindSession(redirectId);
        if (receiver is null)
        {
            ReportBrokenRedirect(redirectId);
            return;
        }

        // As in Redis, a RESP2 connection receives invalidations only for another connection, as a subscriber.
        using var push = new RespWriter(receiver.Protocol);
        if (push.Protocol is RespProtocol.Resp3)
        {
            push.WritePushHeader(2);
            push.WriteBulkString("invalidate"u8);
        }
        else if (redirectId != 0 && receiver.IsSubscribed)
        {
            push.WritePushHeader(3);
            push.WriteBulkString("message"u8);
            push.WriteBulkString("__redis__:invalidate"u8);
        }
        else
        {
            return;
        }

        // The receiver of a redirect can have another token, which must not learn the keys of other groups.
        IReadOnlyList<CacheKey>? keys = null;
        if (change is { } known && receiver.Grant?.AllowsGroup(known.Group, RespPermissions.Read) is true)
        {
            keys = known.Keys;
        }

        if (keys is null) push.WriteNull();
        else push.WriteArrayHeader(keys.Count);
        foreach (CacheKey key in keys ?? []) push.WriteBulkString(key.Bytes.Span);
        if (!receiver.TryPush(push.WrittenSpan) && receiver != session) ReportBrokenRedirect(redirectId);
    }

    public void Dispose() => tracker.Remove(this);

    private void ReportBrokenRedirect(long redirectId)
    {
        IsRedirectBroken = true;
        if (session.Protocol is not RespProtocol.Resp3) return;

        using var push = new RespWriter(RespProtocol.Resp3);
        push.WritePushHeader(2);
        push.WriteBulkString("tracking-redir-broken"u8);
        push.WriteInteger(redirectId);
        session.TryPush(push.WrittenSpan);
    }
}

/// <summary>The options of CLIENT TRACKING ON.</summary>
internal sealed record TrackingOptions
{
    /// <summary>The ID of the connection that receives the invalidations, or 0 for the tracking connection.</summary>
    public long RedirectId { get; init; }

    /// <summary>Whether the client is told of all keys with <see cref="Prefixes"/>, not of the keys it read.</summary>
    public bool IsBroadcast { get; init; }

    /// <summary>Whether a read is tracked only after CLIENT CACHING YES.</summary>
    public bool IsOptIn { get; init; }

    /// <summary>Whether a read is tracked except after CLIENT CACHING NO.</summary>
    public bool IsOptOut { get; init; }

    /// <summary>Whether the client does not want to be told of its own writes.</summary>
    public bool IsNoLoop { get; init; }

    /// <summary>The key prefixes of a broadcast client, none of which starts with another.</summary>
    public CacheKey[] Prefixes { get; init; } = [];
}
