using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Charges an HTTP/2 connection for the memory that Kestrel holds outside the limit on calls: the connection's buffers,
/// incomplete header blocks, and lingering streams.
/// </summary>
/// <remarks>
/// A stream lingers if the node ends it before the client has ended its request. Kestrel then keeps the stream and its
/// headers for five seconds, or until the client ends the request.
/// </remarks>
internal sealed class Http2MemoryMeter(ClientConnectionLimiter.Permit? permit, TimeProvider time)
{
    /// <summary>
    /// The memory that each connection needs beyond the share of an HTTP/1.1 connection. It includes the headers of one
    /// call, because a few compressed bytes can expand to the largest size before the node sees the call.
    /// </summary>
    public const int ConnectionBytes = 64 << 10;

    /// <summary>The memory of a stream whose metadata is within the limit.</summary>
    private const int StreamBytes = 24 << 10;

    /// <summary>The memory of the largest header block that Kestrel decodes, as UTF-16 text and in buffers.</summary>
    private const int MaxHeaderBlockBytes = 256 << 10;

    private static readonly TimeSpan MaxLingerTime = TimeSpan.FromSeconds(7);

    private readonly OrderedLock _lock = new();
    private readonly HashSet<int> _unfinishedRequests = [];
    private readonly Dictionary<int, (int Bytes, long EndedAt)> _lingering = [];
    private bool _hasSplitHeaders;

    /// <summary>Whether the connection has been evicted, so that its buffered input must not be decoded.</summary>
    public bool IsEvicted => permit is { IsHeld: false };

    /// <summary>Records a header block that needs several frames, which no valid call does.</summary>
    public void OnSplitHeaders()
    {
        if (!_hasSplitHeaders) permit?.Charge(MaxHeaderBlockBytes);
        _hasSplitHeaders = true;
    }

    public void OnRequestStarted(int streamId)
    {
        using (_lock.Enter()) _unfinishedRequests.Add(streamId);
    }

    /// <summary>Records that the client has ended or reset its request.</summary>
    public void OnRequestEnded(int streamId)
    {
        int releasedBytes;
        using (_lock.Enter()) releasedBytes = _unfinishedRequests.Remove(streamId) ? 0 : ReleaseLocked(streamId);
        if (releasedBytes > 0) permit?.Charge(-releasedBytes);
    }

    /// <summary>Records that the node has ended or reset a stream.</summary>
    /// <param name="streamId">The ID of the stream.</param>
    /// <param name="isCall">False if Kestrel has refused the stream, whose header size is then unknown.</param>
    public void OnResponseEnded(int streamId, bool isCall)
    {
        int bytes = isCall ? StreamBytes : MaxHeaderBlockBytes;
        long releasedBytes = 0;
        using (_lock.Enter())
        {
            if (!_unfinishedRequests.Remove(streamId)) return;
            foreach ((int id, (_, long endedAt)) in _lingering)
            {
                if (time.GetElapsedTime(endedAt) > MaxLingerTime) releasedBytes += ReleaseLocked(id);
            }

            _lingering[streamId] = (bytes, time.GetTimestamp());
        }

        // A charge can close other connections, so it is made outside the lock.
        permit?.Charge(bytes - releasedBytes);
    }

    private int ReleaseLocked(int streamId) => _lingering.Remove(streamId, out var stream) ? stream.Bytes : 0;
}
