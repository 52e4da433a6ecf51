namespace Pinyon.Diagnostics;

/// <summary>
/// Detects when other members persistently report a different ring checksum than this node's, which means that they use
/// a different member list.
/// </summary>
/// <remarks>
/// A mismatch of a few seconds is normal during a membership change. Nodes that are configured with different lists
/// mismatch permanently.
/// </remarks>
internal sealed class RingMismatchDetector
{
    /// <summary>
    /// A ring mismatch (another member uses a different member list) is checked for once per second. It counts as
    /// persistent once it has been seen in more than this many checks.
    /// </summary>
    private const int PersistenceThreshold = 10;

    /// <summary>
    /// The number of milliseconds without a ring mismatch after which the count of mismatches is reset.
    /// </summary>
    private const long ResetAfterMilliseconds = 10_000;

    private ulong _ringChecksum;
    private long _mismatchCount;
    private long _lastMismatchAt;
    private volatile bool _isPersistent;

    public bool IsPersistent => _isPersistent;

    /// <summary>
    /// Records whether another member reported a different member list (ring checksum) during the last second. Call it
    /// once per second, and not concurrently.
    /// </summary>
    /// <param name="ringChecksum">This node's ring checksum. When it changes, earlier mismatches are discarded.</param>
    /// <param name="sawMismatch">Whether a different ring checksum was seen since the previous call.</param>
    /// <param name="now">The current monotonic time in milliseconds, greater than 0.</param>
    public void Record(ulong ringChecksum, bool sawMismatch, long now)
    {
        if (ringChecksum != _ringChecksum)
        {
            _ringChecksum = ringChecksum;
            _mismatchCount = 0;
        }

        if (sawMismatch)
        {
            _mismatchCount++;
            _lastMismatchAt = now;
        }
        else if (now - _lastMismatchAt > ResetAfterMilliseconds)
        {
            _mismatchCount = 0;
        }

        _isPersistent = _mismatchCount > PersistenceThreshold;
    }
}
