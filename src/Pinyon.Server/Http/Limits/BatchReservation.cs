namespace Pinyon.Server.Http.Limits;

/// <summary>The memory that one batch request or scan has reserved. Disposing the reservation releases it.</summary>
/// <param name="budget">The budget for all batch requests.</param>
/// <param name="initial">The reservation that the request has waited for.</param>
internal sealed class BatchReservation(MemoryBudget budget, BudgetReservation initial) : IDisposable
{
    /// <summary>The bytes of its response that a client must read to count as making progress.</summary>
    public const int MinProgressBytes = 64 << 10;

    private BudgetReservation? _extension;
    private volatile Action? _abort;
    private int _bytesSinceProgress;
    private TimeProvider? _time;
    private long _sentBytes;
    private long _startedAt;

    /// <summary>The part of the initial reservation that is for the values of a batch get, in bytes.</summary>
    public long ValueBytes { get; init; }

    /// <summary>The largest number of bytes that may be passed to <see cref="TryExtend"/>.</summary>
    public long MaxExtraBytes { get; init; }

    /// <summary>
    /// Reserves more memory, at most once. Never waits, because requests that wait while they hold memory could
    /// deadlock.
    /// </summary>
    /// <returns>False if the memory is in use.</returns>
    public bool TryExtend(long bytes)
    {
        _extension = budget.TryReserveAlone(bytes, initial.Bytes) ? new(budget, bytes) : budget.ReserveNow(bytes);
        return _extension is not null;
    }

    /// <summary>
    /// Records that the request now waits for its client to read the response. While other requests wait for memory,
    /// <paramref name="abort"/> runs if the client makes no progress for <see cref="MemoryBudget.StallTimeout"/>, or
    /// exceeds the <see cref="TransferTimeout"/>. Only the first call has an effect.
    /// </summary>
    /// <param name="abort">Aborts the response. It runs on any thread, and possibly just after the response.</param>
    /// <param name="time">The clock for the client's rate.</param>
    public void BeginSending(Action abort, TimeProvider time)
    {
        if (_abort is not null) return;
        _time = time;
        _startedAt = time.GetTimestamp();
        _abort = abort;
        RestartStall(abort);
    }

    /// <summary>Records that the client has accepted a part of the response. Calls must not overlap.</summary>
    public void OnSent(int bytes)
    {
        _bytesSinceProgress += bytes;
        if (_bytesSinceProgress < MinProgressBytes || _abort is not { } abort) return;
        _sentBytes += _bytesSinceProgress;
        _bytesSinceProgress = 0;
        if (_time!.GetElapsedTime(_startedAt) < TransferTimeout.ForSize(_sentBytes)) RestartStall(abort);
    }

    public void Dispose()
    {
        _extension?.Dispose();
        initial.Dispose();
    }

    private void RestartStall(Action abort)
    {
        initial.MarkStalled(abort);
        _extension?.MarkStalled(abort);
    }
}
