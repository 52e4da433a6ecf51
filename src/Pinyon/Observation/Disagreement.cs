namespace Pinyon.Observation;

/// <summary>
/// Detects when other members persistently report a different ring checksum than this node's, which means that they use
/// a different member list.
/// </summary>
/// <remarks>
/// A mismatch of a few seconds is normal during a membership change. Nodes that are configured with different lists
/// mismatch permanently.
/// </remarks>
internal sealed class Disagreement
{
    /// <summary>
    /// The number of one-second samples with a ring mismatch that must be exceeded before the mismatch counts as
    /// persistent.
    /// </summary>
    private const int Lasting = 10;

    /// <summary>
    /// The number of milliseconds without a ring mismatch after which the count of mismatches is reset.
    /// </summary>
    private const long Over = 10_000;

    private ulong _ring;
    private long _sights;
    private long _last;
    private volatile bool _isLasting;

    public bool IsLasting => _isLasting;

    /// <summary>Records one sample. Call it once per second, and not concurrently.</summary>
    /// <param name="ring">This node's ring checksum. When it changes, earlier mismatches are discarded.</param>
    /// <param name="isSeen">Whether a different ring checksum was seen since the previous call.</param>
    /// <param name="now">The current monotonic time in milliseconds, greater than 0.</param>
    public void Note(ulong ring, bool isSeen, long now)
    {
        if (ring != _ring)
        {
            _ring = ring;
            _sights = 0;
        }

        if (isSeen)
        {
            _sights++;
            _last = now;
        }
        else if (now - _last > Over)
        {
            _sights = 0;
        }

        _isLasting = _sights > Lasting;
    }
}
