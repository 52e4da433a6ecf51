namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Charges an HTTP/1.1 connection for the memory of a long request head, which is the request line and the headers.
/// Also tells <see cref="RequestLineEncoder"/> where a head starts.
/// </summary>
/// <remarks>
/// Kestrel limits only the size of each head, and keeps the head's strings while the connection is idle. A connection
/// is therefore charged for its longest head while the bytes arrive, and keeps that charge until it closes.
/// </remarks>
internal sealed class RequestHeadMeter(ClientConnectionLimiter.Permit permit)
{
    /// <summary>The length of a head that the fixed share of a connection covers.</summary>
    private const int UnchargedBytes = 4 << 10;

    /// <summary>The memory for each byte of a URL: the byte, and UTF-16 text before and after decoding.</summary>
    private const int MemoryPerByte = 5;

    /// <summary>
    /// More than the longest head that Kestrel accepts. It caps the charge for a refused chunked body, which counts as
    /// a part of the next head because its length is unknown.
    /// </summary>
    private const int MaxHeadBytes = 256 << 10;

    // The positions count the bytes from the start of the connection's input.
    private long _consumed;
    private long _headStart;
    private long _bodyStart;
    private long _longestHead = UnchargedBytes;

    /// <summary>
    /// The position of the next request line, or -1 if it is not known exactly. This is one field, because Kestrel
    /// reads a chunked body on another thread.
    /// </summary>
    private long _requestLineStart;

    /// <summary>Whether the next byte that Kestrel reads is known to start a request line.</summary>
    public bool IsAtRequestLine => _consumed == _requestLineStart;

    /// <summary>Records that Kestrel has read from the connection.</summary>
    /// <param name="consumedBytes">The bytes that Kestrel has parsed in this read.</param>
    /// <param name="bufferedBytes">The bytes of an incomplete line, which stay in the buffer.</param>
    public void OnRead(long consumedBytes, long bufferedBytes)
    {
        _consumed += consumedBytes;
        long length = Math.Min(_consumed + bufferedBytes - _headStart, MaxHeadBytes);
        if (length <= _longestHead) return;
        permit.Charge((length - _longestHead) * MemoryPerByte);
        _longestHead = length;
    }

    /// <summary>Records that a head is complete, so that the following bytes belong to its body.</summary>
    public void OnRequestStarted()
    {
        _bodyStart = _consumed;
        _headStart = long.MaxValue;
        _requestLineStart = -1;
    }

    /// <summary>Records that a request has been handled. Kestrel then skips the unread part of its body.</summary>
    /// <param name="contentLength">The request's Content-Length header, if it has one.</param>
    /// <param name="hasUnreadChunks">Whether the body is chunked, and Kestrel has not reached its end yet.</param>
    public void OnRequestEnded(long? contentLength, bool hasUnreadChunks)
    {
        _headStart = Math.Max(_consumed, long.CreateSaturating((Int128)_bodyStart + (contentLength ?? 0)));
        if (!hasUnreadChunks) _requestLineStart = _headStart;
    }
}
