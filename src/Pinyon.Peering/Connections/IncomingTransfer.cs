using Pinyon.Messages;
using Pinyon.Peering.Transfers;
using Pinyon.Values;

namespace Pinyon.Peering.Connections;

/// <summary>
/// A large message that is being received, as a stream over its body. The connection's I/O thread adds bytes, and
/// one consumer reads them. Reading grants the sender more credit. Bytes go straight to the memory of a waiting read,
/// and are queued only while no read waits.
/// </summary>
internal sealed class IncomingTransfer : ValueStream
{
    /// <summary>The number of bytes that must arrive within each <see cref="ProgressTimeout"/>.</summary>
    public const int MinProgressBytes = 64 << 10;

    public static readonly TimeSpan ProgressTimeout = TimeSpan.FromSeconds(5);

    /// <summary>A bound of the window: the number of unread bytes for which a transfer has memory.</summary>
    public const int MinWindowBytes = SendFlowControl.MaxEarlyBytes;

    /// <inheritdoc cref="MinWindowBytes"/>
    public const int MaxWindowBytes = 1 << 20;

    /// <summary>A transfer's window is one part in this many of the budget's free bytes.</summary>
    private const int WindowDivisor = 16;

    private static readonly TimeSpan CreditHorizon = TimeSpan.FromMilliseconds(500);

    private readonly OrderedLock _lock = new(LockRank.Connection);
    private readonly Multiplexer _connection;
    private readonly ReceiveFlowControl _flow;
    private readonly ChunkQueue _bytes;
    private readonly long _startedAt;
    private readonly ITimer _timer;
    private readonly Action _abortStalled;

    // Never disposed, because it has no timer and any thread may cancel it.
#pragma warning disable CA2213
    private readonly CancellationTokenSource _ended = new();
#pragma warning restore CA2213
    private BudgetReservation _reservation = BudgetReservation.None;
    private long _positionAtTimeout;
    private int _earlyBytes;
    private Waiter? _waiter;
    private Memory<byte> _unfilled; // The rest of the current read's memory. If there is any, the queue is empty.
    private PeerException? _failure;

    public IncomingTransfer(Multiplexer connection, uint id, TransferStart start)
        : base(start.BodyLength)
    {
        _connection = connection;
        Id = id;
        Start = start;
        _earlyBytes = start.EarlyBytes;
        _flow = new ReceiveFlowControl(start.BodyLength, start.EarlyBytes);

        // Small chunks keep the memory of a transfer that waits for the budget close to its early credit.
        _bytes = new ChunkQueue(start.EarlyBytes is > 0 and < MinProgressBytes ? 4 << 10 : MinProgressBytes);
        _startedAt = connection.Time.GetTimestamp();
        _abortStalled = () => Abort(PeerFailure.TimedOut, "the transfer stalled and was cancelled to free its memory");
        _timer = connection.Time.CreateTimer(
            static transfer => ((IncomingTransfer)transfer!).OnTimeout(),
            this,
            TransferStart.GetTimeout(start.BodyLength),
            TransferStart.OverdueInterval);
    }

    /// <summary>The ID of the request that this message is, or answers.</summary>
    public uint Id { get; }

    public TransferStart Start { get; }

    /// <summary>Called once if the transfer ends before its whole body has arrived.</summary>
    public Action? OnAborted { get; set; }

    /// <summary>Whether the body is long enough to be passed on as a stream, provided that it is one value.</summary>
    public bool MayStream => Length > PeerResult.MaxInlineValueLength;

    /// <summary>Whether the whole body has arrived, so that the transfer no longer needs its connection.</summary>
    public bool IsComplete
    {
        get
        {
            using (_lock.Enter()) return _flow.IsComplete;
        }
    }

    /// <summary>
    /// Reserves memory for a window of the body, and waits until the first 256 KB have arrived. The consumer of an
    /// ordinary page then never waits, and never sees a part of it.
    /// </summary>
    /// <param name="budget">The budget from which the memory is reserved.</param>
    /// <param name="timeout">The longest wait for the budget.</param>
    /// <exception cref="PeerException">The budget had no space, or the transfer has failed.</exception>
    public async ValueTask OpenAsync(MemoryBudget budget, TimeSpan timeout)
    {
        int window = GetWindow(budget);
        await AdmitAsync(budget, Math.Min(window, Length), window, timeout);
        await WaitForAsync((int)Math.Min(Length, MinWindowBytes), CancellationToken.None);
    }

    /// <summary>Exempts the time until the next read from the budget's check for stalled transfers.</summary>
    public void AllowPause() => _reservation.MarkProgressing();

    /// <summary>Reserves memory for the whole message, and reads it into an array.</summary>
    /// <param name="budget">The budget from which the memory is reserved.</param>
    /// <param name="timeout">The longest wait for the budget.</param>
    /// <param name="isPooled">Whether the array is from <see cref="ByteArrays.Rent"/>, and otherwise a new one.</param>
    /// <returns>The message, and the reservation that the caller must dispose.</returns>
    /// <inheritdoc cref="OpenAsync" path="/exception"/>
    public async ValueTask<(ArraySegment<byte> Message, BudgetReservation Reservation)> ReadMessageAsync(
        MemoryBudget budget, TimeSpan timeout, bool isPooled = false)
    {
        int length = (int)Start.MessageLength;
        int capacity = isPooled ? ByteArrays.RoundUp(length) : length;
        await AdmitAsync(budget, capacity, GetWindow(budget), timeout);
        byte[] array = isPooled ? ByteArrays.Rent(capacity) : ByteArrays.Allocate(length);
        var message = new ArraySegment<byte>(array, 0, length);
        Start.Head.CopyTo(message);
        for (Memory<byte> free = message.AsMemory(Start.Head.Length); !free.IsEmpty;)
        {
            free = free[await TakeAsync(free, CancellationToken.None)..];
        }

        BudgetReservation reservation = _reservation.Transfer();
        End();
        return (message, reservation);
    }

    /// <summary>Adds the bytes of a data frame. Returns false if they exceed the sender's credit.</summary>
    public bool TryAppend(ReadOnlySpan<byte> data)
    {
        // A consumer on this thread starts its next read as soon as it is woken, and so gets the rest of the frame.
        while (!data.IsEmpty)
        {
            Waiter? waiter;
            using (_lock.Enter())
            {
                if (_failure is not null) return true;
                int count = _unfilled.IsEmpty ? data.Length : Math.Min(_unfilled.Length, data.Length);
                if (!_flow.TryReceive(count)) return false;
                WriteLocked(data[..count]);
                data = data[count..];
                waiter = _waiter;
                if (waiter is null || waiter.Bytes > _flow.BufferedBytes) continue;
                _waiter = null;
            }

            waiter.TrySetResult();
        }

        return true;
    }

    /// <summary>Frees the transfer's memory, and makes further reads fail. Later calls have no effect.</summary>
    public void Abort(PeerException failure)
    {
        Waiter? waiter;
        using (_lock.Enter())
        {
            if (_failure is not null) return;
            _failure = failure;
            _bytes.Release();
            waiter = _waiter;
        }

        _timer.Dispose();
        _reservation.Dispose();
        _connection.Remove(this);
        ReturnEarlyCredit();
        if (!IsComplete) OnAborted?.Invoke();
        _ended.Cancel();
        waiter?.TrySetResult();
    }

    protected override async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        int count = await TakeAsync(destination, cancellationToken);
        if (Position + count == Length) End();
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        End();
        base.Dispose(disposing);
    }

    private static int GetWindow(MemoryBudget budget) =>
        (int)Math.Clamp(budget.FreeBytes / WindowDivisor, MinWindowBytes, MaxWindowBytes);

    // A write's deadline runs from the last credit, so a slow transfer must not get that credit long before its end.
    private int GetWindowForSpeed(long consumedBytes)
    {
        double horizons = _connection.Time.GetElapsedTime(_startedAt) / CreditHorizon;
        return (int)Math.Clamp(consumedBytes / horizons, MinWindowBytes, MaxWindowBytes);
    }

    private void OnTimeout()
    {
        long position = Position;
        if (Interlocked.Exchange(ref _positionAtTimeout, position) == position) _abortStalled();
    }

    private void End() => Abort(PeerFailure.Busy, "the transfer has been closed");

    private void Abort(PeerFailure failure, string reason) =>
        Abort(new PeerException(failure, reason) { IsReplyFailure = true });

    private async ValueTask AdmitAsync(MemoryBudget budget, long bytes, int window, TimeSpan timeout)
    {
        BudgetReservation reservation = await ReserveAsync(budget, bytes, timeout);
        int credit;
        using (_lock.Enter())
        {
            if (_failure is not null)
            {
                reservation.Dispose();
                throw _failure;
            }

            _reservation = reservation;
            credit = _flow.Open(window);
        }

        ReturnEarlyCredit();
        OnProgress(credit);
    }

    private async ValueTask<BudgetReservation> ReserveAsync(MemoryBudget budget, long bytes, TimeSpan timeout)
    {
        try
        {
            return await budget.ReserveAsync(bytes, timeout, _ended.Token) ?? throw new PeerException(
                PeerFailure.Busy,
                $"timed out after {timeout.TotalSeconds:0.###} s waiting for {bytes} bytes of the message budget");
        }
        catch (OperationCanceledException)
        {
            throw _failure!;
        }
    }

    private async ValueTask<int> TakeAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using (_lock.Enter())
        {
            if (_failure is not null) throw _failure;
            int queuedBytes = (int)Math.Min(destination.Length, _flow.BufferedBytes);
            _bytes.Read(destination.Span[..queuedBytes]);
            _unfilled = destination[queuedBytes..];
        }

        int count;
        int credit;
        try
        {
            await WaitForAsync(Math.Min(destination.Length, MinProgressBytes), cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // The bytes that have arrived are returned, because a later read would otherwise skip them.
        }
        finally
        {
            using (_lock.Enter())
            {
                count = destination.Length - _unfilled.Length;
                _unfilled = default;
                credit = _failure is null ? _flow.Consume(count, GetWindowForSpeed(_flow.ConsumedBytes + count)) : 0;
            }
        }

        if (count == 0) throw new OperationCanceledException(cancellationToken);
        OnProgress(credit);
        return count;
    }

    private void WriteLocked(ReadOnlySpan<byte> data)
    {
        if (_unfilled.IsEmpty)
        {
            _bytes.Write(data);
            return;
        }

        data.CopyTo(_unfilled.Span);
        _unfilled = _unfilled[data.Length..];
    }

    private async ValueTask WaitForAsync(int bytes, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Waiter waiter;
        using (_lock.Enter())
        {
            if (_failure is not null) throw _failure;
            if (_flow.BufferedBytes >= bytes) return;
            _waiter = waiter = new Waiter(bytes);
        }

        int expectedBytes = 0;
        while (!await waiter.Task.CompletesWithinAsync(ProgressTimeout, _connection.Time, cancellationToken))
        {
            expectedBytes = Math.Min(expectedBytes + MinProgressBytes, bytes);
            if (_flow.BufferedBytes >= expectedBytes) continue;
            Abort(PeerFailure.TimedOut, $"less than {MinProgressBytes} bytes arrived in {ProgressTimeout.Seconds} s");
        }

        if (Volatile.Read(ref _failure) is not { } failure) return;
        await Task.Yield(); // Leave the aborting thread, which the consumer must not block.
        throw failure;
    }

    // Restarts the time after which the budget may abort this transfer in favor of a waiting one, and grants credit.
    private void OnProgress(int credit)
    {
        bool isOverdue = Volatile.Read(ref _positionAtTimeout) > 0;
        if (!isOverdue) _reservation.MarkStalled(_abortStalled);
        if (credit == 0) return;
        FlowControlDelay = _connection.Time.GetElapsedTime(_startedAt);
        _connection.SendCredit(Id, credit);
    }

    private void ReturnEarlyCredit() => _connection.ReturnEarlyCredit(Interlocked.Exchange(ref _earlyBytes, 0));

    private sealed class Waiter(int bytes) : TaskCompletionSource
    {
        public int Bytes => bytes;
    }
}
