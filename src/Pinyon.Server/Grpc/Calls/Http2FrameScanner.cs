using System.Buffers.Binary;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Scans the frame headers that an HTTP/2 client sends (RFC 9113), to detect where streams start and which ones are
/// reset.
/// Kestrel has no hook for individual frames. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <param name="resetGuard">Notified of each HEADERS, DATA and RST_STREAM frame.</param>
/// <param name="meter">Notified of the start and the end of each request, or null.</param>
internal sealed class Http2FrameScanner(RapidResetGuard resetGuard, Http2MemoryMeter? meter)
{
    // The client sends a 24-byte preface, followed by frames in this format:
    //   length u24 | type u8 | flags u8 | stream ID u32 | payload …

    private const int PrefaceLength = 24;
    private const int HeaderLength = 9;
    private const byte DataFrame = 0;
    private const byte HeadersFrame = 1;
    private const byte ResetFrame = 3;
    private const byte EndStreamFlag = 1;
    private const byte EndHeadersFlag = 4;

    private readonly byte[] _header = new byte[HeaderLength];
    private int _headerBytes; // The number of bytes of the current frame header that have been received.
    private int _bytesToSkip = PrefaceLength;

    /// <summary>The total number of bytes scanned since the connection opened.</summary>
    public long Position { get; private set; }

    /// <summary>
    /// The positions in the connection's input at which new gRPC calls start, for the calls that Kestrel has not been
    /// allowed to read yet. Each position is the byte offset just after the 9-byte header of the call's HEADERS frame.
    /// </summary>
    public Queue<long> PendingCallOffsets { get; } = [];

    /// <summary>Scans the next bytes of the connection, which need not be aligned with frame boundaries.</summary>
    public void Scan(ReadOnlySpan<byte> bytes)
    {
        Position += bytes.Length;
        while (bytes.Length > _bytesToSkip)
        {
            bytes = bytes[_bytesToSkip..];
            _bytesToSkip = 0;
            int count = Math.Min(HeaderLength - _headerBytes, bytes.Length);
            bytes[..count].CopyTo(_header.AsSpan(_headerBytes));
            bytes = bytes[count..];
            _headerBytes += count;
            if (_headerBytes < HeaderLength) return;

            _headerBytes = 0;
            _bytesToSkip = BinaryPrimitives.ReadInt32BigEndian(_header) >>> 8;
            int streamId = BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(5)) & int.MaxValue;
            bool endsRequest = (_header[4] & EndStreamFlag) != 0;
            switch (_header[3])
            {
                case DataFrame:
                    resetGuard.OnData(streamId);
                    if (endsRequest) meter?.OnRequestEnded(streamId);
                    break;
                case HeadersFrame:
                    resetGuard.OnHeaders(streamId);
                    if ((_header[4] & EndHeadersFlag) == 0) meter?.OnSplitHeaders();
                    if (endsRequest) meter?.OnRequestEnded(streamId);
                    else meter?.OnRequestStarted(streamId);
                    PendingCallOffsets.Enqueue(Position - bytes.Length);
                    break;
                case ResetFrame:
                    resetGuard.OnReset(streamId);
                    meter?.OnRequestEnded(streamId);
                    break;
            }
        }

        _bytesToSkip -= bytes.Length;
    }
}
