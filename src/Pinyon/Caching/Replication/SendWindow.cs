using Pinyon.Messages;

namespace Pinyon.Replication;

/// <summary>
/// Splits the keys that a slot scan finds for one member into batches, and limits their rate and the bytes in flight.
/// </summary>
/// <param name="sender">Sends the batches.</param>
/// <param name="scan">The scan that finds the keys.</param>
/// <param name="context">The limits and the activity of all scans of this node.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SendWindow(ReplicationSender sender, SlotScan scan, ReplicationContext context, NodeContext node)
{
    // Each batch fits in one frame. Batches of several megabytes were several times slower, and their buffers caused
    // full garbage collections that delayed clients.
    //
    // The limit on unacknowledged bytes (the window) must cover a round trip. Any further bytes only wait in a queue,
    // where they delay the clients' requests on the same connection. The window therefore grows while batches take less
    // than twice the shortest round trip, and shrinks otherwise, as in delay-based congestion control (Brakmo and
    // Peterson, "TCP Vegas", 1995). A leaving node has a higher minimum, so that busy clients cannot starve its scans.
    //
    // At full speed, a scan saturates one core on both nodes, and delays client requests by milliseconds. A scan to a
    // joining member is not urgent, because the previous owner keeps serving, so it is throttled.

    /// <summary>The maximum size of a batch in bytes, unless it consists of a single larger entry.</summary>
    private const int MaxBatchBytes = 60 << 10;

    /// <summary>The most entries that the receiver applies without switching threads.</summary>
    private const int MaxBatchEntries = RequestTimeSlice.ItemsPerYield - 1;

    /// <summary>The message overhead of one entry in bytes, in addition to its key and stored value.</summary>
    private const int ItemOverheadBytes = 64;

    /// <summary>The unacknowledged bytes that a scan may always have, however many scans share the memory.</summary>
    private const int MinWindowBytes = 2 * MaxBatchBytes;
    private const int MinWindowBytesWhileLeaving = 2 << 20;

    /// <summary>The part of a large value that the peer protocol's flow control lets travel per round trip.</summary>
    private const int StreamedBytesPerRoundTrip = 1 << 20;

    /// <summary>The maximum number of entries in a throttled batch: about a quarter of a millisecond of work.</summary>
    public const int MaxThrottledEntries = 64;

    /// <summary>
    /// The bytes that each entry adds to a throttled batch, because of the time that it takes to process.
    /// </summary>
    private const int ThrottledEntryCost = 2 << 10;

    private readonly List<ReplicaWrite> _batch = [];
    private readonly Queue<(Task<TimeSpan> RoundTrip, long Bytes)> _inFlight = [];
    private long _batchBytes;
    private long _bytesInFlight;
    private long _windowBytes;
    private TimeSpan _minRoundTrip = TimeSpan.MaxValue;
    private bool _isThrottled = scan.IsThrottled();

    private long WindowBytes =>
        Math.Max(_windowBytes, context.IsLeaving ? MinWindowBytesWhileLeaving : MinWindowBytes);

    /// <summary>Adds a key to the current batch. Returns false if the batch is full.</summary>
    public bool TryAdd(in ReplicaWrite write)
    {
        long bytes = write.Bytes + ItemOverheadBytes;
        if (_batch.Count == (_isThrottled ? MaxThrottledEntries : MaxBatchEntries)) return false;
        if (_batch.Count > 0 && _batchBytes + bytes > MaxBatchBytes) return false;
        _batch.Add(write);
        _batchBytes += bytes;
        return true;
    }

    /// <summary>Starts sending the current batch, once the rate limits and the window allow it.</summary>
    public async Task StartBatchAsync()
    {
        if (_batch.Count == 0) return;
        CancellationToken cancellationToken = scan.CancellationToken;
        long entryBytes = _batchBytes - _batch.Count * ItemOverheadBytes;
        await context.RateLimiter.ThrottleAsync(entryBytes, cancellationToken);
        long throttledCost = _batchBytes + _batch.Count * ThrottledEntryCost;
        if (_isThrottled) await scan.Throttle.ThrottleAsync(throttledCost, cancellationToken);

        long bytes = Math.Min(_batchBytes, StreamedBytesPerRoundTrip);
        while (_inFlight.Count > 0 && !HasSpaceFor(bytes))
        {
            (Task<TimeSpan> call, long sent) = _inFlight.Dequeue();
            TimeSpan roundTrip = await call;
            _bytesInFlight -= sent;
            if (roundTrip < _minRoundTrip) _minRoundTrip = roundTrip;
            long change = roundTrip < 2 * _minRoundTrip ? sent : -sent / 2;
            _windowBytes = Math.Min(WindowBytes + change, context.MemoryPlan.QueueBytes);
        }

        _inFlight.Enqueue((SendUntilAcceptedAsync([.. _batch], bytes), bytes));
        _bytesInFlight += bytes;
        _batch.Clear();
        _batchBytes = 0;
        _isThrottled = scan.IsThrottled();
    }

    /// <summary>Waits for the batches in flight.</summary>
    public Task WhenSentAsync() => Task.WhenAll(_inFlight.Select(static each => each.RoundTrip));

    // Beyond the smallest window, all scans of this node share one memory limit.
    private bool HasSpaceFor(long bytes)
    {
        if (_bytesInFlight + bytes <= MinWindowBytes) return true;
        if (_isThrottled || _bytesInFlight + bytes > WindowBytes) return false;
        return context.Scans.BytesInFlight + bytes <= context.MemoryPlan.QueueBytes;
    }

    // Returns the duration of one round trip, including all queueing and retries.
    private async Task<TimeSpan> SendUntilAcceptedAsync(ReplicaWrite[] batch, long bytes)
    {
        long startedAt = node.TimeProvider.GetTimestamp();
        context.Scans.AddBytesInFlight(bytes);
        try
        {
            // Yield so that this batch is read and sent while the scan collects the next keys.
            await IoThread.LeaveAsync();
            IReadOnlyList<ReplicaWrite> refused = await sender.SendAsync(scan.Member, batch);
            for (int refusals = 1; refused.Count > 0; refusals++)
            {
                await Task.Delay(ReplicationStream.GetRetryDelay(refusals), node.TimeProvider, scan.CancellationToken);
                refused = await sender.SendAsync(scan.Member, refused);
            }
        }
        finally
        {
            context.Scans.AddBytesInFlight(-bytes);
        }

        scan.CountSent(batch);
        context.Scans.OnAccepted(batch.Length);

        // A large value is alone in its batch, and needs several round trips.
        double roundTrips = 1 + (double)batch[0].Bytes / StreamedBytesPerRoundTrip;
        return node.TimeProvider.GetElapsedTime(startedAt) / roundTrips;
    }
}
