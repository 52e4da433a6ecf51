using Pinyon.Messages;
using Pinyon.Messages.Budget;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// A stream over the large value at the end of an incoming message, which reads chunks as they arrive.
/// </summary>
/// <param name="message">The message that contains the value.</param>
/// <param name="length">The value's length in bytes.</param>
internal sealed class IncomingValue(IncomingMessage message, int length) : ValueStream(length)
{
    private Action? _releaseCall;
    private BudgetReservation _window = BudgetReservation.None;
    private BulkCallTimeouts? _timeouts;

    /// <summary>
    /// Converts a read error into the <see cref="PeerException"/> that is thrown to the stream's reader. If null,
    /// errors are rethrown unchanged.
    /// </summary>
    public Func<Exception, PeerException>? TranslateException { get; set; }

    /// <summary>
    /// Takes ownership of the gRPC call that delivers the value, so that the call stays open until this stream is
    /// disposed.
    /// </summary>
    /// <param name="call">The gRPC call, which is disposed with this stream.</param>
    /// <param name="timeouts">The call's timeouts, which are disposed with this stream.</param>
    /// <param name="window">The message budget reserved for unread chunks, which is released with this stream.</param>
    public void TakeOwnership(IDisposable call, BulkCallTimeouts timeouts, BudgetReservation window)
    {
        _timeouts = timeouts;
        _window = window;
        _releaseCall = () =>
        {
            call.Dispose();
            timeouts.Dispose();
            window.Dispose();
        };
        MarkWaitingForReader();
    }

    protected override async ValueTask<int> ReadNextAsync(
        Memory<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            _window.MarkProgressing();
            int count = await message.ReadNextAsync(destination, cancellationToken);
            MarkWaitingForReader();
            return count;
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested(); // Throw the standard exception instead of gRPC's own.
            if (TranslateException is null) throw;
            throw TranslateException(exception);
        }
    }

    private void MarkWaitingForReader()
    {
        if (_timeouts is not null) _window.MarkStalled(AbortStalled);
    }

    /// <summary>
    /// Aborts the gRPC call because this stream's consumer has stopped reading, and other messages are waiting for the
    /// memory that the call has reserved. The consumer's next read fails.
    /// </summary>
    private void AbortStalled()
    {
        _timeouts!.AbortStalled();
        Interlocked.Exchange(ref _releaseCall, null)?.Invoke();
    }

    protected override void Dispose(bool disposing)
    {
        Interlocked.Exchange(ref _releaseCall, null)?.Invoke();
        base.Dispose(disposing);
    }
}
