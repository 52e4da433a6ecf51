namespace Pinyon.Observation;

/// <summary>Whether other members show another ring than this node's, and go on showing it.</summary>
/// <remarks>While the members change, they disagree for some seconds; nodes with different lists do so for good.
/// </remarks>
internal sealed class Disagreement
{
    /// <summary>Milliseconds from the first sight of another ring to the last.</summary>
    private const long Lasting = 10_000;

    /// <summary>Milliseconds without such a sight after which it is over.</summary>
    private const long Over = 10_000;

    private ulong _ring;
    private long _first;
    private long _last;
    private volatile bool _isLasting;

    public bool IsLasting => _isLasting;

    /// <summary>One caller at a time.</summary>
    /// <param name="ring">This node's ring. What was seen before it changed does not count.</param>
    /// <param name="isSeen">Whether another ring was seen since the last call.</param>
    /// <param name="now">Milliseconds, above 0.</param>
    public void Note(ulong ring, bool isSeen, long now)
    {
        if (ring != _ring) (_ring, _first) = (ring, 0);
        if (isSeen)
        {
            _first = _first == 0 ? now : _first;
            _last = now;
        }
        else if (now - _last > Over)
        {
            _first = 0;
        }

        _isLasting = _first > 0 && _last - _first > Lasting;
    }
}
