using System.Buffers.Binary;

namespace Pinyon.Peering.Port;

/// <summary>
/// Scans the frame headers that an HTTP/2 client sends (RFC 9113), to detect where streams start and which ones are
/// reset.
/// </summary>
/// <param name="cancelled">Notified of each HEADERS, DATA and RST_STREAM frame.</param>
internal sealed class CallFrames(CancelledCalls cancelled)
{
    // The client sends a 24-byte preface, followed by frames in this format:
    //   length u24 | type u8 | flags u8 | stream ID u32 | payload …

    private const int PrefaceLength = 24;
    private const int HeaderLength = 9;
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;

    private readonly byte[] _header = new byte[HeaderLength];
    private int _there; // The number of bytes of the current frame header that have been received.
    private int _skipped = PrefaceLength;

    /// <summary>The total number of bytes scanned since the connection opened.</summary>
    public long Position { get; private set; }

    /// <summary>
    /// The byte offsets just after the header of each HEADERS frame whose call has not been passed to Kestrel yet.
    /// </summary>
    public Queue<long> Begins { get; } = [];

    /// <summary>Scans the next bytes of the connection, which need not be aligned with frame boundaries.</summary>
    public void Read(ReadOnlySpan<byte> bytes)
    {
        Position += bytes.Length;
        while (bytes.Length > _skipped)
        {
            bytes = bytes[_skipped..];
            _skipped = 0;
            int count = Math.Min(HeaderLength - _there, bytes.Length);
            bytes[..count].CopyTo(_header.AsSpan(_there));
            bytes = bytes[count..];
            _there += count;
            if (_there < HeaderLength) return;

            _there = 0;
            _skipped = BinaryPrimitives.ReadInt32BigEndian(_header) >>> 8;
            int call = BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(5)) & int.MaxValue;
            switch (_header[3])
            {
                case Data:
                    cancelled.Send(call);
                    break;
                case Headers:
                    cancelled.Begin(call);
                    Begins.Enqueue(Position - bytes.Length);
                    break;
                case Reset:
                    cancelled.Cancel(call);
                    break;
            }
        }

        _skipped -= bytes.Length;
    }
}
