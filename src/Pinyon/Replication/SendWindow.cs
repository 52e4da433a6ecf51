using Pinyon.Cluster;

namespace Pinyon.Replication;

/// <summary>
/// Splits the keys that a slot scan finds for one member into batches, and limits their rate and the bytes in flight.
/// </summary>
/// <param name="sender">Sends the batches.</param>
/// <param name="scan">The scan that finds the keys.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SendWindow(ReplicationSender sender, SlotScan scan, NodeContext node)
{
    // Each batch is small enough to be sent on the TCP connection for small requests. Batches of several megabytes were
    // several times slower, and their buffers caused full garbage collections that delayed clients. The limit on
    // unacknowledged bytes (the send window) is low too, because replies to clients share the connection and the CPU.
    // Only a leaving node uses a high limit, because it loses the entries that it does not migrate in time.
    //
    // At full speed, a scan saturates one core on both nodes, and delays client requests by milliseconds. A scan to a
    // joining member is not urgent, because the previous owner keeps serving, so it is throttled.

    /// <summary>The maximum size of a batch in bytes, unless it consists of a single larger entry.</summary>
    private const int MaxBatchBytes = 60 << 10;

    /// <summary>The message overhead of one entry in bytes, in addition to its key and stored value.</summary>
    private const int ItemOverheadBytes = 64;

    private const int WindowBytes = 2 * MaxBatchBytes;
    private const int WindowBytesWhileLeaving = 2 << 20;

    /// <summary>The maximum number of entries in a throttled batch: about a quarter of a millisecond of work.</summary>
    public const int MaxThrottledEntries = 64;

    /// <summary>
    /// The bytes that each entry adds to a throttled batch, because of the time that it takes to process.
    /// </summary>
    private const int ThrottledEntryCost = 2 << 10;

    private readonly List<ReplicaWrite> _batch = [];
    private readonly Queue<(Task Call, long Bytes)> _inFlight = [];
    private long _batchBytes;
    private long _bytesInFlight;
    private bool _isThrottled = scan.IsThrottled();

    /// <summary>Adds a key to the current batch. If the batch is full, sends it first.</summary>
    public async ValueTask AddAsync(ReplicaWrite write)
    {
        long bytes = write.Bytes + ItemOverheadBytes;
        bool isFull = _batchBytes + bytes > MaxBatchBytes || (_isThrottled && _batch.Count == MaxThrottledEntries);
        if (isFull) await StartBatchAsync();
        _batch.Add(write);
        _batchBytes += bytes;
    }

    /// <summary>Starts sending the current batch, once the rate limits and the window allow it.</summary>
    public async Task StartBatchAsync()
    {
        if (_batch.Count == 0) return;
        CancellationToken cancellationToken = scan.CancellationToken;
        await node.MigrationRateLimiter.ThrottleAsync(_batch.Sum(static write => write.Bytes), cancellationToken);
        long throttledCost = _batchBytes + _batch.Count * ThrottledEntryCost;
        if (_isThrottled) await scan.Throttle.ThrottleAsync(throttledCost, cancellationToken);
        while (_inFlight.Count > 0
            && _bytesInFlight + _batchBytes > (node.IsLeaving ? WindowBytesWhileLeaving : WindowBytes))
        {
            (Task call, long sent) = _inFlight.Dequeue();
            await call;
            _bytesInFlight -= sent;
        }

        _inFlight.Enqueue((SendUntilAcceptedAsync([.. _batch]), _batchBytes));
        _bytesInFlight += _batchBytes;
        _batch.Clear();
        _batchBytes = 0;
        _isThrottled = scan.IsThrottled();
    }

    /// <summary>Waits for the batches in flight.</summary>
    public Task WhenSentAsync() => Task.WhenAll(_inFlight.Select(static each => each.Call));

    private async Task SendUntilAcceptedAsync(ReplicaWrite[] batch)
    {
        await Task.Yield(); // Yield so that this batch is read and sent while the scan collects the next keys.
        IReadOnlyList<ReplicaWrite> refused = await sender.SendAsync(scan.Member, batch);
        for (int refusals = 1; refused.Count > 0; refusals++)
        {
            await Task.Delay(ReplicationStream.GetRetryDelay(refusals), node.TimeProvider, scan.CancellationToken);
            refused = await sender.SendAsync(scan.Member, refused);
        }

        scan.CountSent(batch);
    }
}
