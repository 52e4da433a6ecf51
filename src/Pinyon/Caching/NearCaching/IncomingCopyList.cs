namespace Pinyon.NearCaching;

/// <summary>Tracks the large values that readers are copying into a near cache.</summary>
/// <remarks>The store's limit on uncommitted entries bounds their number and their memory.</remarks>
internal sealed class IncomingCopyList
{
    private readonly OrderedLock _lock = new();
    private readonly List<CopyingValueStream> _streams = [];

    /// <summary>Returns whether a reader is copying a key.</summary>
    public bool Contains(ulong keyHash)
    {
        using (_lock.Enter()) return _streams.Exists(stream => stream.KeyHash == keyHash && stream.IsCopying);
    }

    public void Add(CopyingValueStream stream)
    {
        using (_lock.Enter()) _streams.Add(stream);
    }

    /// <summary>Discards the copies of slow readers, and forgets the streams that no longer copy.</summary>
    public void StopSlowCopies(long now)
    {
        CopyingValueStream[] slow;
        using (_lock.Enter())
        {
            if (_streams.Count == 0) return;
            _streams.RemoveAll(static stream => !stream.IsCopying);
            slow = [.. _streams.Where(stream => stream.IsSlow(now))];
        }

        foreach (CopyingValueStream stream in slow) stream.StopCopying();
    }
}
