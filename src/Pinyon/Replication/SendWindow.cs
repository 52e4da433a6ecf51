using System.Runtime.InteropServices;
using Pinyon.Cluster;

namespace Pinyon.Replication;

/// <summary>
/// Splits the keys that a slot scan finds for one member into batches, and limits the bytes in flight to that member.
/// </summary>
/// <param name="send">Sends one batch.</param>
/// <param name="scan">The scan that finds the keys.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SendWindow(Func<ReplicaWrite[], Task> send, SlotScan scan, NodeContext node)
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

    private readonly List<ReplicaWrite> _pending = [];
    private readonly Queue<(Task Call, long Bytes)> _inFlight = [];
    private long _bytesInFlight;

    public void Add(in ReplicaWrite write) => _pending.Add(write);

    /// <summary>Waits for the batches in flight.</summary>
    public Task WhenSentAsync() => Task.WhenAll(_inFlight.Select(static each => each.Call));

    /// <summary>Sends all full batches, and the rest too if the scan is over. Waits while the window is full.</summary>
    public async Task SendBatchesAsync(bool isLast)
    {
        int first = 0;
        while (first < _pending.Count)
        {
            bool isThrottled = scan.IsThrottled();
            int count = MeasureNextBatch(first, isThrottled ? MaxThrottledEntries : int.MaxValue, out long bytes);
            if (first + count == _pending.Count && !isLast) break;
            long cost = bytes + count * ThrottledEntryCost;
            if (isThrottled) await scan.Throttle.ThrottleAsync(cost, scan.CancellationToken);
            while (_inFlight.Count > 0
                && _bytesInFlight + bytes > (node.IsLeaving ? WindowBytesWhileLeaving : WindowBytes))
            {
                (Task call, long sent) = _inFlight.Dequeue();
                await call;
                _bytesInFlight -= sent;
            }

            _inFlight.Enqueue((send(CollectionsMarshal.AsSpan(_pending).Slice(first, count).ToArray()), bytes));
            _bytesInFlight += bytes;
            first += count;
        }

        _pending.RemoveRange(0, first);
    }

    private int MeasureNextBatch(int first, int maxCount, out long bytes)
    {
        int count = 0;
        bytes = 0;
        foreach (ref readonly ReplicaWrite write in CollectionsMarshal.AsSpan(_pending)[first..])
        {
            long itemBytes = Math.Max(write.Bytes, write.Key.Bytes.Length) + ItemOverheadBytes;
            if (count == maxCount || (count > 0 && bytes + itemBytes > MaxBatchBytes)) break;
            bytes += itemBytes;
            count++;
        }

        return count;
    }
}
