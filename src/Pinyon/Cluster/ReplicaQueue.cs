using System.Diagnostics;

namespace Pinyon.Cluster;

/// <summary>
/// Queues newly loaded entries, of all groups, and replicates them to one member in batches in the background.
/// </summary>
/// <param name="replica">The link to the member that stores the replicas.</param>
internal sealed class ReplicaQueue(MemberLink replica)
{
    // One call is in flight at a time. Each call carries the consecutive queued keys of one group. The queue stores
    // only keys, and values are read when they are sent. A slow replica therefore costs at most the memory of one call
    // plus 65,536 keys or 8 MB of keys.

    private const int MaxWaiting = 65_536;
    private const int MaxKeys = 512;

    /// <summary>
    /// The maximum total size of the queued keys, in bytes. A single key can be up to 65,535 bytes long.
    /// </summary>
    private const long MaxWaitingBytes = 8 << 20;

    /// <summary>The total key size, in bytes, at which no more keys are added to a batch.</summary>
    private const long FullCall = 1 << 20;

    private readonly Lock _lock = new();
    private readonly Queue<(IReplicaSource Source, ReplicaWrite Write)> _waiting = [];
    private TaskCompletionSource? _ended;
    private long _waitingBytes;
    private bool _isSending;

    /// <summary>
    /// Queues entries for replication and starts sending them. Entries that do not fit are queued as hints instead.
    /// </summary>
    public void Add(IReplicaSource source, IReadOnlyList<ReplicaWrite> writes)
    {
        lock (_lock)
        {
            int taken = 0;
            while (taken < writes.Count && TryEnqueueLocked(source, writes[taken])) taken++;
            if (taken < writes.Count) source.Miss(replica, [.. writes.Skip(taken)]);
            if (_isSending) return;
            _isSending = true;
        }

        _ = SendAllAsync();
    }

    /// <summary>
    /// Closes the queue and discards the queued keys. The task completes when the call in flight, if any, has finished.
    /// </summary>
    public Task EndAsync()
    {
        lock (_lock)
        {
            _waiting.Clear();
            _waitingBytes = 0;
            _ended ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (!_isSending) _ended.TrySetResult();
            return _ended.Task;
        }
    }

    private bool TryEnqueueLocked(IReplicaSource source, in ReplicaWrite write)
    {
        long bytes = _waitingBytes + write.Key.Bytes.Length;
        if (_ended is not null || _waiting.Count == MaxWaiting || bytes > MaxWaitingBytes) return false;
        _waitingBytes = bytes;
        _waiting.Enqueue((source, write));
        return true;
    }

    private async Task SendAllAsync()
    {
        // This background loop must not become part of the trace of the request that started it.
        Activity.Current = null;
        while (Next(out IReplicaSource? source) is { Count: > 0 } writes)
        {
            try
            {
                await source!.SendAsync(replica, writes);
            }
            catch (Exception)
            {
                // After any failure, queue the batch as hints so that this loop continues and the queue can be closed.
                source!.Miss(replica, writes);
            }
        }
    }

    private List<ReplicaWrite> Next(out IReplicaSource? source)
    {
        List<ReplicaWrite> next = [];
        source = null;
        long bytes = 0;
        lock (_lock)
        {
            while (next.Count < MaxKeys && bytes < FullCall
                && _waiting.TryPeek(out (IReplicaSource Source, ReplicaWrite Write) first)
                && (source is null || source == first.Source))
            {
                source = first.Source;
                next.Add(_waiting.Dequeue().Write);
                bytes += first.Write.Key.Bytes.Length;
            }

            _waitingBytes -= bytes;

            _isSending = next.Count > 0;
            if (!_isSending) _ended?.TrySetResult();
        }

        return next;
    }
}
