namespace Pinyon.Observation;

/// <summary>Whether other members show another ring than this node's, and go on showing it.</summary>
/// <remarks>While the members change, they disagree for some seconds; nodes with different lists do so for good.
/// </remarks>
internal sealed class Disagreement
{
    /// <summary>Seconds in each of which another ring was seen.</summary>
    private const int Lasting = 10;

    /// <summary>Milliseconds without such a sight after which it is over.</summary>
    private const long Over = 10_000;

    private ulong _ring;
    private long _sights;
    private long _last;
    private volatile bool _isLasting;

    public bool IsLasting => _isLasting;

    /// <summary>Called once a second, by one caller at a time.</summary>
    /// <param name="ring">This node's ring. What was seen before it changed does not count.</param>
    /// <param name="isSeen">Whether another ring was seen since the last call.</param>
    /// <param name="now">Milliseconds, above 0.</param>
    public void Note(ulong ring, bool isSeen, long now)
    {
        if (ring != _ring) (_ring, _sights) = (ring, 0);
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
