using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Wraps an HTTP/2 connection's input so that Kestrel sees new calls in short bursts, and sees no more data once a
/// rapid reset attack is detected. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <remarks>
/// Kestrel queues every call to the thread pool as soon as it reads the call, and one read can contain a thousand
/// calls. One connection could thus fill the thread pool's queue. This reader therefore yields its thread after each
/// burst, which gives other connections a turn. It also waits while the limit on concurrent calls is reached.
/// </remarks>
/// <param name="transport">The underlying connection.</param>
/// <param name="callQuota">The connection's quota of concurrent calls.</param>
/// <param name="resetGuard">The guard that closes the connection if the client resets too many calls.</param>
/// <param name="meter">Charges the connection for the memory of its streams, or null.</param>
internal sealed class ThrottledHttp2Transport(
    IDuplexPipe transport,
    Http2CallLimiter.ConnectionQuota callQuota,
    RapidResetGuard resetGuard,
    Http2MemoryMeter? meter = null)
    : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;
    private readonly Http2FrameScanner _scanner = new(resetGuard, meter);
    private ReadOnlySequence<byte> _exposed;
    private long _consumed; // The number of bytes that Kestrel has consumed.
    private bool _hasWithheldCalls;

    PipeReader IDuplexPipe.Input => this;

    PipeWriter IDuplexPipe.Output => transport.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_hasWithheldCalls) return ReadNextAsync(cancellationToken);
        ValueTask<ReadResult> read = _input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(Expose(read.Result)) : WaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        bool isRead = !_hasWithheldCalls && _input.TryRead(out result);
        if (isRead) result = Expose(result);
        return isRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _consumed += _exposed.Slice(0, consumed).Length;
        _exposed = default;
        _input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read) => Expose(await read);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadNextAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        await callQuota.WaitAsync();
        ReleaseBurst();
        return Expose(await _input.ReadAsync(cancellationToken));
    }

    /// <summary>Lets Kestrel read the next calls that have been held back.</summary>
    private void ReleaseBurst()
    {
        Queue<long> calls = _scanner.PendingCallOffsets;
        for (int i = Math.Min(callQuota.BurstCalls, calls.Count); i > 0; i--) calls.Dequeue();
    }

    private ReadResult Expose(ReadResult result)
    {
        ReadOnlySequence<byte> buffer = result.Buffer;
        foreach (ReadOnlyMemory<byte> part in buffer.Slice(_scanner.Position - _consumed)) _scanner.Scan(part.Span);
        bool isClosed = resetGuard.IsClosed || meter?.IsEvicted is true;
        if (isClosed) return new ReadResult(default, isCanceled: false, isCompleted: true);

        // Let Kestrel read the first burst of new calls immediately, unless earlier calls are still held back or the
        // connection has reached its limit of concurrent calls. Any further calls are held back for later reads.
        if (!_hasWithheldCalls && callQuota.HasPermit) ReleaseBurst();
        _hasWithheldCalls = _scanner.PendingCallOffsets.TryPeek(out long next);
        _exposed = _hasWithheldCalls ? buffer.Slice(0, next - _consumed) : buffer;
        return _hasWithheldCalls ? new ReadResult(_exposed, result.IsCanceled, isCompleted: false) : result;
    }
}
