using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// A stream over the large value at the end of an incoming message, which reads chunks as they arrive.
/// </summary>
/// <param name="message">The message that contains the value.</param>
/// <param name="length">The value's length in bytes.</param>
internal sealed class IncomingValue(IncomingMessage message, int length) : ValueStream(length)
{
    private Action? _closed;
    private BudgetShare _window = BudgetShare.None;
    private CallLimits? _limits;

    /// <summary>
    /// Converts a read error into the <see cref="PeerException"/> that is thrown to the stream's reader. If null,
    /// errors are rethrown unchanged.
    /// </summary>
    public Func<Exception, PeerException>? Fault { get; set; }

    /// <summary>
    /// Takes ownership of the gRPC call that delivers the value, so that the call stays open until this stream is
    /// disposed.
    /// </summary>
    /// <param name="call">The gRPC call, which is disposed with this stream.</param>
    /// <param name="limits">The call's timeouts, which are disposed with this stream.</param>
    /// <param name="window">The message budget reserved for unread chunks, which is released with this stream.</param>
    public void Own(IDisposable call, CallLimits limits, BudgetShare window)
    {
        _limits = limits;
        _window = window;
        _closed = () =>
        {
            call.Dispose();
            limits.Dispose();
            window.Dispose();
        };
        AwaitReader();
    }

    protected override async ValueTask<int> ReadNextAsync(
        Memory<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            _window.MoveOn();
            int count = await message.ReadNextAsync(destination, cancellationToken);
            AwaitReader();
            return count;
        }
        catch (Exception fault)
        {
            cancellationToken.ThrowIfCancellationRequested(); // gRPC reports cancellation with its own exception type.
            if (Fault is null) throw;
            throw Fault(fault);
        }
    }

    private void AwaitReader()
    {
        if (_limits is not null) _window.StandStill(GiveUp);
    }

    /// <summary>
    /// Aborts the call because the reader has stalled while other messages wait for the budget. The reader's next read
    /// fails.
    /// </summary>
    private void GiveUp()
    {
        _limits!.GiveUp();
        Interlocked.Exchange(ref _closed, null)?.Invoke();
    }

    protected override void Dispose(bool disposing)
    {
        Interlocked.Exchange(ref _closed, null)?.Invoke();
        base.Dispose(disposing);
    }
}
