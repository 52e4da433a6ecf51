using System.Threading.Channels;

namespace Pinyon.Entries.Loans;

/// <summary>
/// A FIFO queue of callers that wait for store memory to pin or to receive a large value. The store limits the amount
/// of such memory.
/// </summary>
internal sealed class LoanQueue
{
    // Only the caller at the head of the queue retries; the others wait to become the head. The head retries whenever
    // memory is released, and also every 100 ms, because a slow transfer may have become eligible for cancellation. A
    // release signal that arrives while nobody is waiting is retained for the next waiter.

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly Channel<bool> _place = OneSignal();
    private readonly Channel<bool> _ended = OneSignal();
    private readonly TimeProvider _time;

    public LoanQueue(TimeProvider time)
    {
        _time = time;
        _place.Writer.TryWrite(true);
    }

    /// <summary>
    /// The companion queue, which is signalled together with this one. Readers and writers of large values have
    /// separate queues, but share one memory limit.
    /// </summary>
    public LoanQueue? Other { get; set; }

    /// <summary>
    /// Signals that pinned or reserved memory was released, which wakes the head of this queue and of the companion
    /// queue.
    /// </summary>
    public void End()
    {
        _ended.Writer.TryWrite(true);
        Other?._ended.Writer.TryWrite(true);
    }

    /// <summary>
    /// Waits for this caller's turn, and then retries <paramref name="tryTake"/> until it succeeds or the timeout
    /// expires.
    /// </summary>
    /// <param name="tryTake">Attempts to pin or reserve the memory in the store.</param>
    /// <param name="patience">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>True if the memory was acquired; false if the wait timed out.</returns>
    public async ValueTask<bool> WaitAsync(
        Func<bool> tryTake, TimeSpan patience, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(patience, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        try
        {
            await _place.Reader.ReadAsync(either.Token);
            using ITimer again = _time.CreateTimer(
                static ended => ((Channel<bool>)ended!).Writer.TryWrite(true), _ended, Interval, Interval);
            try
            {
                while (!tryTake()) await _ended.Reader.ReadAsync(either.Token);
                return true;
            }
            finally
            {
                _place.Writer.TryWrite(true);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    private static Channel<bool> OneSignal() => Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
}
