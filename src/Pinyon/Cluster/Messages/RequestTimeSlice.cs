namespace Pinyon.Messages;

/// <summary>
/// Lets a loop over the items of a large request yield its thread after every 256 items, and a loop over procedures
/// also after each <see cref="TimeSlice"/>.
/// </summary>
/// <remarks>
/// One request can have 100,000 items, and the loop may run on an <see cref="IoThread"/>. Yielding lets that thread
/// serve other connections, and notice that the caller has cancelled or disconnected. The loop can then stop early.
/// </remarks>
internal struct RequestTimeSlice
{
    public const int ItemsPerYield = 256;

    /// <summary>The clock, or null if all items are so brief that counting them is enough.</summary>
    private readonly TimeProvider? _time;
    private long _sliceStartedAt;

    public RequestTimeSlice(PeerRequest request, TimeProvider time)
    {
        if (request.Items is not [{ Procedure: not null }, _, ..]) return;
        _time = time;
        _sliceStartedAt = time.GetTimestamp();
    }

    /// <summary>Yields the thread to other queued work.</summary>
    /// <returns>True if the request has been cancelled.</returns>
    public static async ValueTask<bool> YieldAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        return cancellationToken.IsCancellationRequested;
    }

    /// <summary>Returns whether the loop should yield after the item at <paramref name="index"/>.</summary>
    public bool IsDueAfter(int index)
    {
        const int ItemsPerClockRead = 4;
        if (index % ItemsPerYield == ItemsPerYield - 1) return true;
        if (_time is null || index % ItemsPerClockRead != ItemsPerClockRead - 1) return false;
        if (_time.GetTimestamp() - _sliceStartedAt < TimeSlice.GetTicks(_time)) return false;
        _sliceStartedAt = _time.GetTimestamp();
        return true;
    }
}
