using Pinyon.FrontEnds;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>Reads the slices of one download in order, and the next ones ahead of the client.</summary>
/// <param name="slices">The group of the slices.</param>
/// <param name="read">The client's read.</param>
/// <param name="file">The description of the file.</param>
/// <param name="budget">The node's memory for the slices that all downloads hold.</param>
/// <param name="time">The clock by which the pace of the client is measured.</param>
/// <param name="ended">Is cancelled before this reader is disposed.</param>
internal sealed class SliceReader(
    GroupApi slices,
    ValueRead read,
    FileDescription file,
    MemoryBudget budget,
    TimeProvider time,
    CancellationToken ended) : IAsyncDisposable
{
    // A slice that is read ahead is copied into the heap. If it were only loaded, it could be evicted before its turn.
    // The client's own slice is sent from the store if this node has it, and otherwise copied too, because an unread
    // transfer would occupy the memory for messages. While the budget has no memory, nothing is read ahead, and the
    // client's slice is copied in small pieces.
    //
    // The number of slices ahead follows Little's law: the time until a slice begins to arrive, divided by the time
    // that the client needs for one. A slow client therefore holds none, and neither does a client of local hits.
    public const int MaxSlicesAhead = 8;

    /// <summary>The number of slices ahead while the first one is late, and the client's pace is unknown.</summary>
    private const int InitialSlicesAhead = 4;

    /// <summary>The part of its time that a client may wait for slices before they are read ahead.</summary>
    private const double ToleratedWait = 0.1;

    /// <summary>The factor by which a quick slice lowers the expected latency. A slow one raises it at once.</summary>
    private const double LatencyDecay = 0.875;

    /// <summary>A client that needs longer for one slice gives up those ahead, whose memory others can use.</summary>
    private static readonly TimeSpan MaxPaceAhead = TimeSpan.FromSeconds(1);

    private readonly Queue<Task<ValueStream?>> _ahead = [];
    private long _index = -1;
    private bool _isCurrentReserved;
    private long? _returnedAt;
    private TimeSpan _latency;

    /// <summary>
    /// Returns the bytes from a position up to at most the end of its slice. The caller must have disposed the previous
    /// stream, and never goes back or skips a slice.
    /// </summary>
    /// <returns>Null if the slice is missing.</returns>
    public async Task<ValueStream?> OpenAsync(long position)
    {
        // 1. Take the slice from the queue, unless the caller repeats it after a failure.
        ReleaseCurrent();
        (long index, long offset) = Math.DivRem(position, file.SliceLength);
        TimeSpan? pace = _returnedAt is { } returnedAt ? time.GetElapsedTime(returnedAt) : null;
        if (pace > MaxPaceAhead) await DiscardAheadAsync();
        Task<ValueStream?>? early = index != _index && _ahead.Count > 0 ? _ahead.Dequeue() : null;
        _isCurrentReserved = early is not null;
        _index = index;

        // 2. Request the following slices before waiting for this one.
        Task<ValueStream?> opening = early ?? OpenSliceAsync(index, (int)offset);
        ReadAhead(pace is { } known ? CountSlicesAhead(known) : opening.IsCompleted ? 0 : InitialSlicesAhead);
        ValueStream? slice = await opening;

        // 3. A slice that was read ahead reports no failure, so read it again.
        if (early is null || slice is null)
        {
            if (early is not null) slice = await OpenSliceAsync(index, (int)offset);
            if (slice is { IsInStore: false }) slice = await HoldAsync(slice);
        }

        _returnedAt = time.GetTimestamp();
        return slice;
    }

    /// <summary>Returns whether the slice with a position is cached or can be loaded.</summary>
    public async Task<bool> ExistsAsync(long position)
    {
        (long index, long offset) = Math.DivRem(position, file.SliceLength);
        await using ValueStream? slice = await OpenSliceAsync(index, (int)offset);
        return slice is not null;
    }

    public ValueTask DisposeAsync()
    {
        ReleaseCurrent();
        return DiscardAheadAsync();
    }

    private async ValueTask DiscardAheadAsync()
    {
        while (_ahead.TryDequeue(out Task<ValueStream?>? fetch))
        {
            if (await fetch is { } slice) await slice.DisposeAsync();
            budget.Release(file.SliceLength);
        }
    }

    private int CountSlicesAhead(TimeSpan pace) => pace > MaxPaceAhead
        ? 0
        : (int)Math.Min((_latency / (pace + TimeSpan.FromTicks(1))) + 1 - ToleratedWait, MaxSlicesAhead);

    private void ReadAhead(int count)
    {
        if (read.InputEnded.IsCancellationRequested) return;
        long end = read.Range.Locate(file.Length).End;
        for (long next = _index + 1 + _ahead.Count; next <= _index + count && next * file.SliceLength < end; next++)
        {
            if (!budget.TryReserve(file.SliceLength)) return;
            _ahead.Enqueue(FetchAsync(next));
        }
    }

    private async Task<ValueStream?> FetchAsync(long index)
    {
        try
        {
            ValueStream? slice = await OpenSliceAsync(index, offset: 0);
            if (slice is null or MemoryValueStream) return slice;
            return await MemoryValueStream.CopyAsync(slice, file.SliceLength, ended);
        }
        catch (Exception)
        {
            // The error occurs again if the client gets as far as this slice.
            return null;
        }
    }

    private async Task<ValueStream?> OpenSliceAsync(long index, int offset)
    {
        long start = index * file.SliceLength;
        var range = new FileRange(read.Key, file.Version, start, Math.Min(start + file.SliceLength, file.Length));
        CacheKey name = range.ToSliceName(file.Generation);
        long requestedAt = time.GetTimestamp();
        CacheEntry? found = await TryReadAsync(name, offset);

        // Concurrent slices may lose an update, which only changes the number of slices ahead.
        TimeSpan latency = time.GetElapsedTime(requestedAt);
        _latency = latency > _latency * LatencyDecay ? latency : _latency * LatencyDecay;
        if (found is not { } slice) return null;
        return (ValueStream?)slice.Stream ?? new MemoryValueStream(slice.Bytes[(int)(offset - slice.OmittedLength)..]);
    }

    private async ValueTask<CacheEntry?> TryReadAsync(CacheKey name, int offset)
    {
        try
        {
            return await slices.OpenValueOrFileAsync(name, read.Load, offset, ended);
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.NoSuchGroup)
        {
            // The slice's owner runs a release without slices.
            return null;
        }
    }

    // Slow clients hold their slices for long, so they leave half of the budget for reading ahead.
    private async Task<ValueStream> HoldAsync(ValueStream slice)
    {
        _isCurrentReserved = _isCurrentReserved
            || (budget.UsedBytes < budget.MaxBytes / 2 && budget.TryReserve(file.SliceLength));
        if (_isCurrentReserved && slice is MemoryValueStream) return slice;
        return await MemoryValueStream.CopyAsync(
            slice, _isCurrentReserved ? file.SliceLength : MemoryBudget.MaxUncountedBytes, ended);
    }

    private void ReleaseCurrent()
    {
        if (_isCurrentReserved) budget.Release(file.SliceLength);
        _isCurrentReserved = false;
    }
}
