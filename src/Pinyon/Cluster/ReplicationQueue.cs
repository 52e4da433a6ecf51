using System.Diagnostics;

namespace Pinyon.Cluster;

/// <summary>
/// Queues newly loaded entries, of all groups, and replicates them to one member in batches in the background.
/// </summary>
/// <param name="replica">The link to the member that stores the replicas.</param>
/// <param name="memory">Limits the number and the total size of the queued keys.</param>
internal sealed class ReplicationQueue(MemberLink replica, MemoryPlan memory)
{
    // The queue sends one batch at a time, and each batch has consecutive queued keys of one group. The queue stores
    // only keys, and values are read when they are sent. A slow replica therefore costs at most the memory of one batch
    // plus 65,536 keys or 8 MB of keys. Each key is copied, so that it does not retain the request that it came from.

    private const int MaxKeysPerBatch = 512;

    /// <summary>The total key size, in bytes, at which no more keys are added to a batch.</summary>
    private const long MaxKeyBytesPerBatch = 1 << 20;

    private readonly Lock _lock = new();
    private readonly Queue<(IReplicationSource Source, ReplicaWrite Write)> _queue = [];
    private TaskCompletionSource? _closed;
    private long _queuedBytes;
    private bool _isSending;

    /// <summary>
    /// Queues entries for replication and starts sending them. Entries that do not fit are added to the member's
    /// <see cref="HintQueue"/> instead.
    /// </summary>
    public void Add(IReplicationSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        lock (_lock)
        {
            int enqueued = 0;
            while (enqueued < writes.Count && TryEnqueueLocked(source, writes[enqueued])) enqueued++;
            if (enqueued < writes.Count) source.QueueHints(replica, [.. writes.Skip(enqueued)]);
            if (_isSending) return;
            _isSending = true;
        }

        _ = SendAllAsync();
    }

    /// <summary>
    /// Closes the queue and discards the queued keys. The task completes when the call in flight, if any, has finished.
    /// </summary>
    public Task CloseAsync()
    {
        lock (_lock)
        {
            _queue.Clear();
            _queuedBytes = 0;
            _closed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (!_isSending) _closed.TrySetResult();
            return _closed.Task;
        }
    }

    private bool TryEnqueueLocked(IReplicationSource source, in ReplicaWrite write)
    {
        long bytes = _queuedBytes + write.Key.Bytes.Length;
        if (_closed is not null || _queue.Count == memory.QueueKeys || bytes > memory.QueueBytes) return false;
        _queuedBytes = bytes;
        _queue.Enqueue((source, write with { Key = write.Key.Copy() }));
        return true;
    }

    private async Task SendAllAsync()
    {
        // Clear the current activity, so that this background loop does not become part of the trace of the request
        // that started it.
        Activity.Current = null;
        while (DequeueBatch(out IReplicationSource? source) is { Count: > 0 } writes)
        {
            try
            {
                await source!.SendAsync(replica, writes);
            }
            catch (Exception)
            {
                // Pass the failed batch to the hint queue, which retries it. The exception must not end this loop,
                // because CloseAsync waits for the loop to finish normally.
                source!.QueueHints(replica, writes);
            }
        }
    }

    private List<ReplicaWrite> DequeueBatch(out IReplicationSource? source)
    {
        List<ReplicaWrite> batch = [];
        source = null;
        long bytes = 0;
        lock (_lock)
        {
            while (batch.Count < MaxKeysPerBatch && bytes < MaxKeyBytesPerBatch
                && _queue.TryPeek(out (IReplicationSource Source, ReplicaWrite Write) first)
                && (source is null || source == first.Source))
            {
                source = first.Source;
                batch.Add(_queue.Dequeue().Write);
                bytes += first.Write.Key.Bytes.Length;
            }

            _queuedBytes -= bytes;

            _isSending = batch.Count > 0;
            if (!_isSending) _closed?.TrySetResult();
        }

        return batch;
    }
}
