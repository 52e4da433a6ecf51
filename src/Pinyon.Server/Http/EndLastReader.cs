using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Pinyon.Server.Http;

/// <summary>Shows the end of a connection's input only when all that came before it has been looked at.</summary>
/// <remarks>
/// A pipe reports its end together with its last bytes, and the web server then refuses a body of known length, even if
/// all of it is there.
/// </remarks>
internal sealed class EndLastReader(PipeReader input) : PipeReader
{
    private ReadOnlySequence<byte> _shown;

    /// <summary>The bytes that were looked at to the last one, and left; -1 = not all of them were.</summary>
    private long _left;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(Show(read.Result)) : WaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        bool isRead = input.TryRead(out result);
        if (isRead) result = Show(result);
        return isRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _left = !examined.Equals(_shown.End) ? -1 : consumed.Equals(examined) ? 0 : _shown.Slice(consumed).Length;
        _shown = default;
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read) => Show(await read);

    private ReadResult Show(ReadResult result)
    {
        _shown = result.Buffer;
        return result.IsCompleted && result.Buffer.Length > _left
            ? new ReadResult(result.Buffer, result.IsCanceled, isCompleted: false)
            : result;
    }
}
