using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Wraps the output of a client connection, and aborts the connection if the client stops reading for too long.
/// </summary>
/// <remarks>
/// A flush has to wait only when the client is not reading. During that wait, the connection counts as idle, so it can
/// be closed to admit a new connection. If the wait times out, the connection is aborted. The same applies to sending
/// the last bytes when the connection is closed. Kestrel's minimum response rate is not used because it cannot mark a
/// connection as idle; see docs/internals/decisions.md#kestrel-limits.
/// </remarks>
internal sealed class WriteTimeoutPipe(
    ConnectionContext connection, ClientConnectionLimiter.Permit? permit, TimeProvider time)
    : PipeWriter, IDuplexPipe
{
    /// <summary>The uncharged output of an anonymous connection, which covers a few error responses.</summary>
    private const int UnchargedBytes = 4 << 10;

    /// <summary>The most output that the process and the kernel buffer for a client that does not read.</summary>
    private const int MaxBufferedBytes = 3 * ConnectionLimitSetup.DefaultSendBufferSize;

    private readonly PipeWriter _output = connection.Transport.Output;
    private readonly AbortedResponseReporter? _aborted = connection.Features.Get<AbortedResponseReporter>();
    private long _chargedUpTo = UnchargedBytes;

    public PipeReader Input { get; } = connection.Transport.Input;

    public PipeWriter Output => this;

    public override bool CanGetUnflushedBytes => _output.CanGetUnflushedBytes;

    public override long UnflushedBytes => _output.UnflushedBytes;

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (permit is { IsAuthenticated: false }) ChargeOutput(permit);
        ValueTask<FlushResult> flush = _output.FlushAsync(cancellationToken);
        return flush.IsCompleted ? flush : WaitAsync(flush);
    }

    /// <summary>
    /// Sends any remaining output and closes the connection. Aborts the connection if the client does not read the
    /// output in time.
    /// </summary>
    public async Task CloseAsync()
    {
        using ITimer timeout = StartTimeout();
        await connection.DisposeAsync();
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) => _output.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => _output.GetSpan(sizeHint);

    public override void Advance(int bytes)
    {
        permit?.BytesSent += bytes;
        _output.Advance(bytes);
    }

    public override void CancelPendingFlush() => _output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _output.Complete(exception);

    // The node cannot tell whether a client has read its responses, and assumes that an anonymous client has not.
    private void ChargeOutput(ClientConnectionLimiter.Permit anonymous)
    {
        long bytes = Math.Clamp(anonymous.BytesSent, _chargedUpTo, MaxBufferedBytes);
        anonymous.Charge(bytes - _chargedUpTo);
        _chargedUpTo = bytes;
    }

    private async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flush)
    {
        using ITimer timeout = StartTimeout();
        return await flush;
    }

    private ITimer StartTimeout()
    {
        // Restart the connection's idle time by marking it active and then idle. At the connection limit, the
        // longest-idle connection is closed first, so this protects a client that is still reading.
        permit?.MarkActive();
        permit?.MarkIdle();
        return time.CreateTimer(_ => Abort(), state: null, TransferTimeout.StallTimeout, Timeout.InfiniteTimeSpan);
    }

    private void Abort()
    {
        _aborted?.Report(AbortedResponseReporter.Stalled);
        connection.Abort();
    }
}
