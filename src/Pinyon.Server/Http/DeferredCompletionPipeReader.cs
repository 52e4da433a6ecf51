using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http;

/// <summary>
/// A <see cref="PipeReader"/> wrapper that reports the end of a connection's input only after the consumer has examined
/// all of the data before it.
/// See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <remarks>
/// A pipe normally reports its completion together with its last bytes. Kestrel then rejects a request body with a
/// Content-Length as truncated, even if the whole body has arrived.
/// </remarks>
/// <param name="input">The connection's input.</param>
/// <param name="meter">Receives the length of each read, or null.</param>
internal sealed class DeferredCompletionPipeReader(PipeReader input, RequestHeadMeter? meter = null) : PipeReader
{
    private ReadOnlySequence<byte> _currentBuffer;

    /// <summary>
    /// The number of bytes that the consumer examined but did not consume in its last read, or -1 if it did not examine
    /// the whole buffer.
    /// </summary>
    private long _examinedBytes;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(DeferCompletion(read.Result)) : WaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        bool isRead = input.TryRead(out result);
        if (isRead) result = DeferCompletion(result);
        return isRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (examined.Equals(_currentBuffer.End))
        {
            _examinedBytes = consumed.Equals(examined) ? 0 : _currentBuffer.Slice(consumed).Length;
        }
        else
        {
            _examinedBytes = -1;
        }

        meter?.OnRead(_currentBuffer.Slice(_currentBuffer.Start, consumed).Length, Math.Max(_examinedBytes, 0));
        _currentBuffer = default;
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read) => DeferCompletion(await read);

    private ReadResult DeferCompletion(ReadResult result)
    {
        _currentBuffer = result.Buffer;
        return result.IsCompleted && result.Buffer.Length > _examinedBytes
            ? new ReadResult(result.Buffer, result.IsCanceled, isCompleted: false)
            : result;
    }
}
