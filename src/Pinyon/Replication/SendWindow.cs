using System.Runtime.InteropServices;
using Pinyon.Cluster;
using Pinyon.Migration.Transfer;

namespace Pinyon.Replication;

/// <summary>
/// Splits the keys that a slot scan finds for one member into batches, and limits the bytes in flight to that member.
/// </summary>
/// <param name="send">Sends one batch. Must not throw.</param>
/// <param name="throttle">The migration throttle, or null to send at full speed.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SendWindow(Func<ReplicaWrite[], Task> send, MigrationThrottle? throttle, NodeContext node)
{
    // Each batch is small enough to be sent on the TCP connection for small requests. Batches of several megabytes were
    // several times slower, and their buffers caused full garbage collections that delayed clients. The limit on
    // unacknowledged bytes (the send window) is low too, because replies to clients share the connection and the CPU.
    // Only a leaving node uses a high limit, because it loses the entries that it does not migrate in time.

    /// <summary>The maximum size of a batch in bytes, unless it consists of a single larger entry.</summary>
    private const int MaxBatchBytes = 60 << 10;

    /// <summary>The message overhead of one entry in bytes, in addition to its key and stored value.</summary>
    private const int ItemOverheadBytes = 64;

    private const int WindowBytes = 2 * MaxBatchBytes;
    private const int WindowBytesWhileLeaving = 2 << 20;

    private readonly List<ReplicaWrite> _pending = [];
    private readonly Queue<(Task Call, long Bytes)> _inFlight = [];
    private long _bytesInFlight;

    public void Add(in ReplicaWrite write) => _pending.Add(write);

    /// <summary>Sends all full batches, waiting whenever the send window is full.</summary>
    public Task SendFullBatchesAsync() => SendAsync(isLast: false);

    /// <summary>Sends all remaining entries, and waits for all batches in flight to complete.</summary>
    public async Task FlushAsync()
    {
        await SendAsync(isLast: true);
        await Task.WhenAll(_inFlight.Select(static each => each.Call));
    }

    private async Task SendAsync(bool isLast)
    {
        int first = 0;
        while (first < _pending.Count)
        {
            bool isThrottled = throttle is { IsActive: true };
            int count = MeasureNextBatch(
                first, isThrottled ? MigrationThrottle.MaxEntriesPerCall : int.MaxValue, out long bytes);
            if (first + count == _pending.Count && !isLast) break;
            if (isThrottled) await throttle!.WaitAsync(count, bytes);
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
