using System.Threading.Channels;

namespace Pinyon.Entries.LargeValues;

/// <summary>
/// A FIFO queue of callers that wait for store memory to pin or to receive a large value. The store limits the amount
/// of such memory.
/// </summary>
internal sealed class PinWaitQueue
{
    // Only the first caller in the queue tries to get memory; the others wait for their turn. It tries again whenever
    // memory is released. A release that happens while nobody is waiting wakes the next waiter.
    //
    // The first caller also tries every 100 ms, because two events have no signal: another caller's transfer becomes
    // slow enough to be aborted, and the store gains space, for example by a removal or from another group.

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly Channel<bool> _headTurn = CreateSignal();
    private readonly Channel<bool> _released = CreateSignal();
    private readonly TimeProvider _time;

    public PinWaitQueue(TimeProvider time)
    {
        _time = time;
        _headTurn.Writer.TryWrite(true);
    }

    /// <summary>
    /// Another wait queue that is also woken when memory is released. Readers and writers of large values have separate
    /// queues, but share one memory limit.
    /// </summary>
    public PinWaitQueue? Companion { get; set; }

    /// <summary>
    /// Signals that pinned or reserved memory was released, which wakes the head of this queue and of the companion
    /// queue.
    /// </summary>
    public void SignalRelease()
    {
        _released.Writer.TryWrite(true);
        Companion?._released.Writer.TryWrite(true);
    }

    /// <summary>
    /// Waits for this caller's turn, and then retries <paramref name="tryAcquire"/> until it succeeds or the timeout
    /// expires.
    /// </summary>
    /// <param name="tryAcquire">Attempts to pin or reserve the memory in the store.</param>
    /// <param name="timeout">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>True if the memory was acquired; false if the wait timed out.</returns>
    public async ValueTask<bool> WaitAsync(
        Func<bool> tryAcquire, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var timeoutSource = new CancellationTokenSource(timeout, _time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, cancellationToken);
        try
        {
            await _headTurn.Reader.ReadAsync(linked.Token);
            using ITimer retryTimer = _time.CreateTimer(
                static released => ((Channel<bool>)released!).Writer.TryWrite(true),
                _released,
                RetryInterval,
                RetryInterval);
            try
            {
                while (!tryAcquire()) await _released.Reader.ReadAsync(linked.Token);
                return true;
            }
            finally
            {
                _headTurn.Writer.TryWrite(true);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    private static Channel<bool> CreateSignal() => Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
}
