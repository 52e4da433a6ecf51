using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Pinyon.Peering.Port;

/// <summary>
/// Wraps an HTTP/2 connection's input so that Kestrel sees new calls one at a time, and sees no more data once a rapid
/// reset attack is detected.
/// </summary>
/// <remarks>
/// Kestrel queues every call to the thread pool as soon as it reads the call, and one read can contain a thousand
/// calls. This reader yields to the same queue after each call, so that calls from other connections are interleaved.
/// It also waits while the limit on concurrent calls is reached.
/// </remarks>
/// <param name="transport">The underlying connection.</param>
/// <param name="places">The connection's quota of concurrent calls.</param>
/// <param name="cancelled">The guard that closes the connection if the client resets too many calls.</param>
internal sealed class WatchedTransport(IDuplexPipe transport, CallPlaces.Part places, CancelledCalls cancelled)
    : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;
    private readonly CallFrames _frames = new(cancelled);
    private ReadOnlySequence<byte> _shown;
    private long _start; // The number of bytes that Kestrel has consumed.
    private bool _hasMore;

    PipeReader IDuplexPipe.Input => this;

    PipeWriter IDuplexPipe.Output => transport.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_hasMore) return ReadNextAsync(cancellationToken);
        ValueTask<ReadResult> read = _input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(Show(read.Result)) : WaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        bool isRead = !_hasMore && _input.TryRead(out result);
        if (isRead) result = Show(result);
        return isRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _start += _shown.Slice(0, consumed).Length;
        _shown = default;
        _input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read) => Show(await read);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadNextAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        await places.WaitAsync();
        _frames.Begins.Dequeue(); // Release the next call to Kestrel.
        return Show(await _input.ReadAsync(cancellationToken));
    }

    private ReadResult Show(ReadResult result)
    {
        ReadOnlySequence<byte> there = result.Buffer;
        foreach (ReadOnlyMemory<byte> part in there.Slice(_frames.Position - _start)) _frames.Read(part.Span);
        if (cancelled.IsClosed) return new ReadResult(default, isCanceled: false, isCompleted: true);

        // Release the first newly arrived call without yielding, if the connection's quota allows another call.
        if (!_hasMore && places.IsFree) _frames.Begins.TryDequeue(out _);
        _hasMore = _frames.Begins.TryPeek(out long next);
        _shown = _hasMore ? there.Slice(0, next - _start) : there;
        return _hasMore ? new ReadResult(_shown, result.IsCanceled, isCompleted: false) : result;
    }
}
