using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Defends against the HTTP/2 rapid reset attack, by closing a connection that starts calls only to cancel them. Each
/// such call costs the client 200 bytes, but costs this node 5 KB and a thread-pool work item. Kestrel's own defense
/// starts only at thousands of streams on one connection. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <remarks>
/// Only calls that are cancelled before they send any data count as an attack. Clients also cancel calls, sometimes
/// many at once, but a correct client sends at least part of its message first.
/// </remarks>
/// <param name="connection">The connection to protect.</param>
internal sealed class RapidResetGuard(ConnectionContext connection)
{
    /// <summary>
    /// The threshold at which the connection is closed as an attack. A counter increases for each call that the client
    /// cancels without sending data, decreases for each completed call, and is compared with this value.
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
        // Track the new stream, and close the connection if more streams are without data than can be open at once.
        // Some of those streams must have ended without sending a message, which a correct client never does.
        if (_streamsWithoutData.Add(streamId) && _streamsWithoutData.Count > Http2CallLimiter.MaxCallsPerConnection)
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

    /// <summary>
    /// Records that a call has completed normally, which lowers the count of suspicious cancellations by one.
    /// </summary>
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
