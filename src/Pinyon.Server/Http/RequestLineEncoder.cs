using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http;

/// <summary>
/// A <see cref="PipeReader"/> wrapper that percent-encodes the non-ASCII bytes of each HTTP/1.1 request line. curl
/// sends such bytes in a query, and Go's and Python's servers accept them, but Kestrel responds with an empty 400.
/// </summary>
/// <remarks>
/// One read returns an encoded copy of the line instead of the input. Kestrel either consumes a complete request line
/// or closes the connection, so the next <c>AdvanceTo</c> skips the original line, whatever its arguments are.
/// </remarks>
/// <param name="input">The connection's input.</param>
/// <param name="meter">Reports whether the next read starts at a request line.</param>
internal sealed class RequestLineEncoder(PipeReader input, RequestHeadMeter meter) : PipeReader
{
    /// <summary>The end of the line that the last read has replaced, or null if that read returned the input.</summary>
    private SequencePosition? _replacedLineEnd;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = input.ReadAsync(cancellationToken);
        if (!meter.IsAtRequestLine) return read;
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(EncodeLine(read.Result)) : WaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        bool isRead = input.TryRead(out result);
        if (isRead && meter.IsAtRequestLine) result = EncodeLine(result);
        return isRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        SequencePosition? lineEnd = _replacedLineEnd;
        _replacedLineEnd = null;
        input.AdvanceTo(lineEnd ?? consumed, lineEnd ?? examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    private static bool IsAscii(ReadOnlySequence<byte> line)
    {
        foreach (ReadOnlyMemory<byte> segment in line)
        {
            if (!Ascii.IsValid(segment.Span)) return false;
        }

        return true;
    }

    private static ReadOnlySequence<byte> PercentEncode(ReadOnlySequence<byte> line)
    {
        byte[] encoded = new byte[3 * line.Length];
        int length = 0;
        var reader = new SequenceReader<byte>(line);
        while (reader.TryRead(out byte next))
        {
            bool isAscii = Ascii.IsValid(next);
            encoded[length++] = isAscii ? next : (byte)'%';
            if (isAscii) continue;
            Convert.TryToHexString([next], encoded.AsSpan(length), out int digits);
            length += digits;
        }

        return new ReadOnlySequence<byte>(encoded, 0, length);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read) => EncodeLine(await read);

    private ReadResult EncodeLine(ReadResult result)
    {
        ReadOnlySequence<byte> buffer = result.Buffer;
        if (buffer.PositionOf((byte)'\n') is not { } lineFeed) return result;
        ReadOnlySequence<byte> line = buffer.Slice(0, buffer.GetPosition(1, lineFeed));
        if (IsAscii(line)) return result;

        _replacedLineEnd = line.End;
        return new ReadResult(PercentEncode(line), result.IsCanceled, isCompleted: false);
    }
}
