using Microsoft.AspNetCore.Connections;

namespace Pinyon.Peering.Port;

/// <summary>
/// Defends against the HTTP/2 rapid reset attack, by closing a connection that starts calls only to cancel them. Each
/// such call costs the client 200 bytes, but costs this node 5 KB and a thread-pool work item.
/// Kestrel's own defense starts only at thousands of streams on one connection. See
/// docs/decisions/0030-kestrel-limits.md.
/// </summary>
/// <remarks>
/// Members also cancel calls, when their callers cancel or time out, and many at once after this node has been paused.
/// Those calls are not counted, because a member sends at least part of its message before it cancels.
/// </remarks>
/// <param name="connection">The connection to protect.</param>
internal sealed class RapidResetGuard(ConnectionContext connection)
{
    /// <summary>
    /// The connection is closed when the number of calls that were cancelled without sending any data exceeds the
    /// number of completed calls by this much.
    /// </summary>
    public const int MaxExcessResets = 20;

    // The IDs of the streams on which no DATA frame has arrived.
    private readonly HashSet<int> _streamsWithoutData = [];

    private int _excessResets;

    /// <summary>Whether this guard has closed the connection.</summary>
    public bool IsClosed { get; private set; }

    /// <summary>Records that the client has started a call by sending a HEADERS frame.</summary>
    public void OnHeaders(int streamId)
    {
        // More streams without data than can be open at one time means that some ended without a message, which no
        // member does.
        if (_streamsWithoutData.Add(streamId) && _streamsWithoutData.Count > BulkCallLimiter.MaxCallsPerConnection)
        {
            Close();
        }
    }

    /// <summary>
    /// Records that the client has sent a DATA frame for a call, so that cancelling the call is no longer suspicious.
    /// </summary>
    public void OnData(int streamId) => _streamsWithoutData.Remove(streamId);

    /// <summary>
    /// Records that the client has reset a stream, and closes the connection if too many streams were reset without
    /// sending data.
    /// </summary>
    public void OnReset(int streamId)
    {
        if (_streamsWithoutData.Remove(streamId) && Interlocked.Increment(ref _excessResets) >= MaxExcessResets)
        {
            Close();
        }
    }

    /// <summary>Records that a call has completed, which offsets one suspicious cancellation.</summary>
    public void OnCallCompleted()
    {
        if (Volatile.Read(ref _excessResets) > 0) Interlocked.Decrement(ref _excessResets);
    }

    private void Close()
    {
        if (IsClosed) return;
        IsClosed = true;
        connection.Abort(new ConnectionAbortedException("The client reset too many calls without sending data."));
    }
}
