namespace Pinyon.Replication;

/// <summary>The combined state of all slot scans of a node. This class is thread-safe.</summary>
/// <param name="time">The node's clock.</param>
internal sealed class ScanActivity(MonotonicTime time)
{
    private long _bytesInFlight;
    private long _acceptedKeys;
    private long _acceptedAt;
    private long _receivedAt;

    /// <summary>The size of the batches that members have not accepted yet, in bytes.</summary>
    public long BytesInFlight => Volatile.Read(ref _bytesInFlight);

    /// <summary>The number of scanned entries and tombstones that members have accepted.</summary>
    public long AcceptedKeys => Volatile.Read(ref _acceptedKeys);

    /// <summary>The time since a member last accepted scanned keys, or since <see cref="RestartIdleTime"/>.</summary>
    public TimeSpan IdleTime => TimeSpan.FromMilliseconds(time.Now - Volatile.Read(ref _acceptedAt));

    /// <summary>The monotonic time at which this node last stored an entry from another member's scan.</summary>
    public long ReceivedAt => Volatile.Read(ref _receivedAt);

    public void OnReceived() => Volatile.Write(ref _receivedAt, time.Now);

    public void AddBytesInFlight(long bytes) => Interlocked.Add(ref _bytesInFlight, bytes);

    public void OnAccepted(int keyCount)
    {
        Interlocked.Add(ref _acceptedKeys, keyCount);
        RestartIdleTime();
    }

    public void RestartIdleTime() => Volatile.Write(ref _acceptedAt, time.Now);
}
