using Pinyon.HitRates.Caches;

namespace Pinyon.HitRates.References;

/// <summary>A reference implementation of LIRS, which ranks keys by their reuse distance and excels at loops.</summary>
internal sealed class LirsCache : ITracedCache
{
    // 99% of the capacity holds keys with a low reuse distance (LIR), and 1% holds the others (HIR), which are evicted
    // first. The stack contains the LIR keys and every key that was requested after the oldest LIR key, even if
    // evicted. An HIR key that is requested while it is in the stack has a lower reuse distance than the LIR key at the
    // bottom, so the two swap roles.
    // Source: Jiang and Zhang, "LIRS: An Efficient Low Inter-reference Recency Set Replacement Policy", SIGMETRICS
    // 2002.
    private const int HighPart = 100;
    private const int MinHighCapacity = 2;
    private const int MaxEvictedPerEntry = 2;

    private readonly KeyList _stack;
    private readonly KeyList _high;
    private readonly KeyList _evicted;
    private readonly bool[] _isLow;
    private readonly int _lowCapacity;
    private readonly int _highCapacity;
    private readonly int _maxEvicted;
    private int _low;

    public LirsCache(int capacity, int unique)
    {
        _stack = new KeyList(unique);
        _high = new KeyList(unique);
        _evicted = new KeyList(unique);
        _isLow = new bool[unique];
        _highCapacity = Math.Min(Math.Max(capacity / HighPart, MinHighCapacity), capacity - 1);
        _lowCapacity = capacity - _highCapacity;
        _maxEvicted = capacity * MaxEvictedPerEntry;
    }

    public bool Access(uint key, long now)
    {
        if (_isLow[key])
        {
            _stack.MoveToFront(key);
            Prune();
            return true;
        }

        bool isHit = _high.Contains(key);
        if (isHit) _high.Remove(key);
        else if (_low + _high.Count >= _lowCapacity + _highCapacity) Evict();
        Classify(key);
        return isHit;
    }

    public void Dispose()
    {
        // There are no unmanaged resources.
    }

    /// <summary>Pushes an HIR key or a missing key onto the stack, and classifies it as LIR or HIR.</summary>
    private void Classify(uint key)
    {
        bool isInStack = _stack.Contains(key);
        if (isInStack) _stack.Remove(key);
        if (_evicted.Contains(key)) _evicted.Remove(key);
        _stack.PushFront(key);
        if (!isInStack && _low >= _lowCapacity)
        {
            _high.PushFront(key);
            return;
        }

        _isLow[key] = true;
        _low++;
        if (_low > _lowCapacity) DemoteBottom();
    }

    private void DemoteBottom()
    {
        uint bottom = _stack.PopBack();
        _isLow[bottom] = false;
        _low--;
        _high.PushFront(bottom);
        Prune();
    }

    private void Evict()
    {
        uint victim = _high.PopBack();
        if (!_stack.Contains(victim)) return;
        _evicted.PushFront(victim);
        if (_evicted.Count > _maxEvicted) _stack.Remove(_evicted.PopBack());
    }

    /// <summary>Removes HIR keys from the bottom of the stack until an LIR key is at the bottom.</summary>
    private void Prune()
    {
        while (!_isLow[_stack.Back])
        {
            uint key = _stack.PopBack();
            if (_evicted.Contains(key)) _evicted.Remove(key);
        }
    }
}
