using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// Cancels a bulk gRPC call when its deadline passes, its caller cancels, or the other side transfers data too slowly.
/// </summary>
/// <remarks>
/// One timer enforces both the deadline and the minimum transfer rate. During a transfer the timer is set to whichever
/// comes first, and it is reset after every 64 KB. A member that announces a large message and then stops sending
/// therefore holds the message budget for a few seconds rather than until the deadline, and for only about one second
/// if other messages are waiting.
/// </remarks>
internal sealed class CallLimits : IDisposable
{
    /// <summary>The minimum number of bytes that a transfer must move within each <see cref="StepTime"/>.</summary>
    public const int Step = 64 << 10;

    /// <summary>The failure reason for a call that was cancelled because this node closed the connection.</summary>
    public const string ClosedHere = "this node has closed the connection";

    public static readonly TimeSpan StepTime = TimeSpan.FromSeconds(5);

    /// <summary>The upper bound for timeouts, because timers do not accept arbitrarily long durations.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromDays(1);

    /// <summary>
    /// Extra time added to the call's timer while the call waits for the message budget. The wait then times out first,
    /// so that the failure is reported as busy.
    /// </summary>
    private static readonly TimeSpan AfterWait = TimeSpan.FromSeconds(1);

    private readonly CancellationToken _caller;
    private readonly CancellationToken _closed;
    private readonly CancellationTokenSource _source;
    private readonly CancellationTokenRegistration _leaving;
    private readonly CancellationTokenRegistration _closing;
    private readonly TimeProvider _time;
    private TimeSpan _timeout;
    private Deadline _deadline;
    private BudgetShare _share = BudgetShare.None;
    private bool _isPaced;
    private volatile bool _isGivenUp;

    /// <summary>Starts the timer for one call.</summary>
    /// <param name="time">The clock for the timeouts.</param>
    /// <param name="timeout">The time from now until the call's deadline.</param>
    /// <param name="caller">The caller's cancellation token.</param>
    /// <param name="closed">A token that is cancelled when this node closes the call's connection.</param>
    public CallLimits(
        TimeProvider time, TimeSpan timeout, CancellationToken caller, CancellationToken closed = default)
    {
        _timeout = timeout == Timeout.InfiniteTimeSpan || timeout > Longest
            ? Longest
            : TimeSpan.FromTicks(Math.Max(timeout.Ticks, 0));
        _time = time;
        _deadline = Deadline.After(_timeout, time);
        _caller = caller;
        _closed = closed;
        _source = new CancellationTokenSource(_timeout, time);
        _leaving = caller.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
        _closing = closed.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
    }

    public CancellationToken Token => _source.Token;

    /// <summary>The time left until the call's deadline.</summary>
    public TimeSpan Remaining => _deadline.Remaining;

    /// <inheritdoc cref="Deadline.Patience"/>
    public TimeSpan Patience => _deadline.Patience;

    /// <summary>
    /// An exception that explains why the call was cancelled. Null if the call has not been cancelled, or if its caller
    /// cancelled it.
    /// </summary>
    public PeerException? Reason => this switch
    {
        { _caller.IsCancellationRequested: true } => null,
        { _closed.IsCancellationRequested: true } =>
            new PeerException(PeerFailure.Unreachable, ClosedHere),
        { _source.IsCancellationRequested: false } => null,
        { _isGivenUp: true } => new PeerException(
            PeerFailure.TimedOut, "the transfer stalled and was cancelled to free the message budget"),
        { _isPaced: true } =>
            new PeerException(PeerFailure.TimedOut, $"less than {Step} bytes moved in {StepTime.TotalSeconds} s"),
        _ => new PeerException(PeerFailure.TimedOut, $"no reply within {_timeout.TotalSeconds:0.###} s"),
    };

    /// <summary>
    /// Returns the total time allowed for transferring a large value, however slow its reader is: 15 seconds plus one
    /// second per megabyte.
    /// </summary>
    public static TimeSpan TransferTime(long bytes) => TimeSpan.FromSeconds(15 + (bytes / (double)(1 << 20)));

    /// <summary>
    /// Replaces the request's deadline with the time allowed for transferring <paramref name="bytes"/>. Called once the
    /// reply is available.
    /// </summary>
    public void BeginTransfer(long bytes)
    {
        _timeout = TransferTime(bytes);
        _deadline = Deadline.After(_timeout, _time);
        Rest();
    }

    /// <summary>
    /// Starts or restarts the progress timeout: the call is cancelled unless another <see cref="Step"/> bytes are
    /// transferred within <see cref="StepTime"/>.
    /// </summary>
    public void Pace()
    {
        _isPaced = StepTime < Remaining;
        _source.CancelAfter(_isPaced ? StepTime : Remaining);
        _share.StandStill(GiveUp);
    }

    /// <summary>Stops the progress timeout, so that only the call's deadline applies.</summary>
    public void Rest()
    {
        _isPaced = false;
        _source.CancelAfter(Remaining);
        _share.MoveOn();
    }

    /// <summary>
    /// Reserves <paramref name="length"/> bytes of a message budget, waiting up to <paramref name="patience"/> for
    /// them.
    /// </summary>
    /// <exception cref="PeerException">The wait timed out (<see cref="PeerFailure.Busy"/>).</exception>
    public async ValueTask<BudgetShare> TakeAsync(MessageBudget budget, long length, TimeSpan patience)
    {
        if (budget.TryEnter(length) is { } free) return _share = free;
        _source.CancelAfter(Remaining + AfterWait);
        BudgetShare? share = await budget.EnterAsync(length, patience, Token);
        if (share is null)
        {
            throw new PeerException(
                PeerFailure.Busy,
                $"timed out after {patience.TotalSeconds:0.###} s waiting for {length} bytes of the message budget");
        }

        Rest();
        return _share = share;
    }

    /// <summary>
    /// Cancels the call because its transfer has stalled while other messages are waiting for the budget that it holds.
    /// </summary>
    public void GiveUp()
    {
        _isGivenUp = true;
        try
        {
            _source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The call has completed in the meantime.
        }
    }

    public void Dispose()
    {
        _leaving.Dispose();
        _closing.Dispose();
        _source.Dispose();
    }
}
