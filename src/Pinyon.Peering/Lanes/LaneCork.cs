namespace Pinyon.Peering.Lanes;

/// <summary>Holds back the frames that one thread adds, to any lane, so that they leave in one write for each.
/// </summary>
/// <remarks>
/// A thread that has read many frames causes many: replies, revocations, and the next requests of callers, most of
/// which are for other members. Frames of other threads leave at once, and take those that wait along.
/// </remarks>
internal sealed class LaneCork
{
    [ThreadStatic]
    private static LaneCork? _ofThread;

    private readonly Lock _lock = new();
    private readonly Queue<LaneOutput> _held = [];
    private bool _isHolding;

    /// <summary>Whether this thread is corked; then its cork will flush the output.</summary>
    public static bool TryHold(LaneOutput output)
    {
        if (_ofThread is not { } cork) return false;
        lock (cork._lock)
        {
            if (cork._isHolding && !cork._held.Contains(output)) cork._held.Enqueue(output);
            return cork._isHolding;
        }
    }

    /// <summary>Corks the calling thread.</summary>
    public void Hold()
    {
        _ofThread = this;
        lock (_lock) _isHolding = true;
    }

    /// <summary>Sends what was held back. Another thread calls it if the corked one is blocked.</summary>
    public void Release()
    {
        while (Next() is { } output) output.Flush();
    }

    private LaneOutput? Next()
    {
        lock (_lock)
        {
            _isHolding = false;
            return _held.TryDequeue(out LaneOutput? output) ? output : null;
        }
    }
}
