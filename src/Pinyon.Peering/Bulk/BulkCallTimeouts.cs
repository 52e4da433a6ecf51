using Pinyon.Messages;
using Pinyon.Messages.Budget;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// Cancels a gRPC call that transfers a large message when its deadline passes, its caller cancels, or the other side
/// transfers data too slowly.
/// </summary>
/// <remarks>
/// One timer enforces both the deadline and the minimum transfer rate. During a transfer, the timer is restarted after
/// every 64 KB, and fires after 5 seconds or at the deadline, whichever comes first. A member that stops sending in the
/// middle of a message therefore cannot occupy the message budget (the memory for large messages) until the deadline.
/// If other messages are waiting for that memory, the call is cancelled after only about one second.
/// </remarks>
internal sealed class BulkCallTimeouts : IDisposable
{
    /// <summary>
    /// The minimum number of bytes that a transfer must move within each <see cref="ProgressTimeout"/>.
    /// </summary>
    public const int MinProgressBytes = 64 << 10;

    /// <summary>The failure reason for a call that was cancelled because this node closed the connection.</summary>
    public const string ClosedLocallyMessage = "this node has closed the connection";

    public static readonly TimeSpan ProgressTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The upper bound for timeouts, because timers do not accept arbitrarily long durations.</summary>
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(1);

    /// <summary>
    /// How much the call's timer is extended while the call waits for memory in the message budget. The extension makes
    /// that wait time out before the call does, so the failure is reported as "busy" rather than "timed out".
    /// </summary>
    private static readonly TimeSpan BudgetWaitMargin = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MinTransferTimeout = TimeSpan.FromSeconds(15);

    private readonly CancellationToken _caller;
    private readonly CancellationToken _closed;
    private readonly CancellationTokenSource _source;
    private readonly CancellationTokenRegistration _callerRegistration;
    private readonly CancellationTokenRegistration _closedRegistration;
    private readonly TimeProvider _time;
    private TimeSpan _timeout;
    private Deadline _deadline;
    private BudgetReservation _reservation = BudgetReservation.None;
    private bool _isProgressRequired;
    private volatile bool _isAborted;

    /// <summary>Starts the timer for one call.</summary>
    /// <param name="time">The clock for the timeouts.</param>
    /// <param name="timeout">The time from now until the call's deadline.</param>
    /// <param name="caller">The caller's cancellation token.</param>
    /// <param name="closed">A token that is cancelled when this node closes the call's connection.</param>
    public BulkCallTimeouts(
        TimeProvider time, TimeSpan timeout, CancellationToken caller, CancellationToken closed = default)
    {
        _timeout = timeout == Timeout.InfiniteTimeSpan || timeout > MaxTimeout
            ? MaxTimeout
            : TimeSpan.FromTicks(Math.Max(timeout.Ticks, 0));
        _time = time;
        _deadline = Deadline.After(_timeout, time);
        _caller = caller;
        _closed = closed;
        _source = new CancellationTokenSource(_timeout, time);
        _callerRegistration =
            caller.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
        _closedRegistration =
            closed.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
    }

    public CancellationToken Token => _source.Token;

    /// <summary>The time left until the call's deadline.</summary>
    public TimeSpan Remaining => _deadline.Remaining;

    /// <inheritdoc cref="Deadline.WaitTimeout"/>
    public TimeSpan WaitTimeout => _deadline.WaitTimeout;

    /// <summary>
    /// An exception that explains why the call was cancelled. Null if the call has not been cancelled, or if its caller
    /// cancelled it.
    /// </summary>
    public PeerException? CancellationReason => this switch
    {
        { _caller.IsCancellationRequested: true } => null,
        { _closed.IsCancellationRequested: true } =>
            new PeerException(PeerFailure.Unreachable, ClosedLocallyMessage),
        { _source.IsCancellationRequested: false } => null,
        { _isAborted: true } => new PeerException(
            PeerFailure.TimedOut, "the transfer stalled and was cancelled to free the message budget"),
        { _isProgressRequired: true } =>
            new PeerException(
                PeerFailure.TimedOut, $"less than {MinProgressBytes} bytes moved in {ProgressTimeout.TotalSeconds} s"),
        _ => new PeerException(PeerFailure.TimedOut, $"no reply within {_timeout.TotalSeconds:0.###} s"),
    };

    /// <summary>
    /// Returns the maximum total time for transferring a large value of <paramref name="bytes"/> bytes: 15 seconds plus
    /// one second per megabyte.
    /// </summary>
    public static TimeSpan GetTransferTimeout(long bytes) =>
        MinTransferTimeout + TimeSpan.FromSeconds(bytes / (double)(1 << 20));

    /// <summary>
    /// Replaces the call's deadline with a new one that allows enough time to transfer a reply of
    /// <paramref name="bytes"/> bytes. Called once the reply is available, because the request's own timeout does not
    /// apply to the transfer.
    /// </summary>
    public void BeginTransfer(long bytes)
    {
        _timeout = GetTransferTimeout(bytes);
        _deadline = Deadline.After(_timeout, _time);
        StopProgressTimeout();
    }

    /// <summary>
    /// Starts or restarts the progress timeout: the call is cancelled unless another <see cref="MinProgressBytes"/>
    /// bytes are transferred within <see cref="ProgressTimeout"/>.
    /// </summary>
    public void StartProgressTimeout()
    {
        _isProgressRequired = ProgressTimeout < Remaining;
        _source.CancelAfter(_isProgressRequired ? ProgressTimeout : Remaining);
        _reservation.MarkStalled(AbortStalled);
    }

    /// <summary>Stops the progress timeout, so that only the call's deadline applies.</summary>
    public void StopProgressTimeout()
    {
        _isProgressRequired = false;
        _source.CancelAfter(Remaining);
        _reservation.MarkProgressing();
    }

    /// <summary>
    /// Reserves <paramref name="length"/> bytes of a message budget, and leaves a part of <paramref name="timeout"/>
    /// for the transfer.
    /// </summary>
    /// <exception cref="PeerException">The wait timed out (<see cref="PeerFailure.Busy"/>).</exception>
    public async ValueTask<BudgetReservation> ReserveAsync(MessageBudget budget, long length, TimeSpan timeout)
    {
        if (budget.TryReserve(length) is { } immediate) return _reservation = immediate;
        _source.CancelAfter(Remaining + BudgetWaitMargin);
        TimeSpan wait = Deadline.GetQueueTimeout(timeout);
        BudgetReservation? reservation = await budget.ReserveAsync(length, wait, Token);
        if (reservation is null)
        {
            throw new PeerException(
                PeerFailure.Busy,
                $"timed out after {wait.TotalSeconds:0.###} s waiting for {length} bytes of the message budget");
        }

        StopProgressTimeout();
        return _reservation = reservation;
    }

    /// <summary>
    /// Cancels the call because its transfer has stalled. Cancelling frees the call's bytes in the message budget, for
    /// which other messages are waiting.
    /// </summary>
    public void AbortStalled()
    {
        _isAborted = true;
        try
        {
            _source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // Ignore the exception: the call has already completed, so there is nothing to cancel.
        }
    }

    public void Dispose()
    {
        _callerRegistration.Dispose();
        _closedRegistration.Dispose();
        _source.Dispose();
    }
}
