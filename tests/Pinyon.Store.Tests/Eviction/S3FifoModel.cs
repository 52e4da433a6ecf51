namespace Pinyon.Store.Tests.Eviction;

/// <summary>S3-FIFO (Yang et al., SOSP 2023) with plain collections, as a reference for the real policy.</summary>
/// <param name="capacity">The maximum number of entries.</param>
/// <param name="threshold">The number of hits that moves an entry from the small queue to the main queue.</param>
internal sealed class S3FifoModel(int capacity, int threshold)
{
    private const int MaxHits = 3;

    private readonly Dictionary<uint, int> _hits = [];
    private readonly Queue<uint> _small = [];
    private readonly Queue<uint> _main = [];
    private readonly List<uint> _ghosts = [];

    /// <summary>Returns true on a hit. Inserts the key on a miss.</summary>
    public bool Request(uint key)
    {
        if (_hits.TryGetValue(key, out int hits))
        {
            _hits[key] = Math.Min(hits + 1, MaxHits);
            return true;
        }

        Queue<uint> target = _ghosts.Remove(key) ? _main : _small;
        while (_hits.Count == capacity)
        {
            if (_main.Count > capacity - (capacity / 10) || _small.Count == 0) EvictFromMain();
            else EvictFromSmall();
        }

        target.Enqueue(key);
        _hits[key] = 0;
        return false;
    }

    private void EvictFromMain()
    {
        while (_hits[_main.Peek()] > 0)
        {
            _hits[_main.Peek()]--;
            _main.Enqueue(_main.Dequeue());
        }

        _hits.Remove(_main.Dequeue());
    }

    private void EvictFromSmall()
    {
        while (_small.TryDequeue(out uint key))
        {
            if (_hits[key] < threshold)
            {
                _hits.Remove(key);
                _ghosts.Add(key);
                if (_ghosts.Count > capacity * 9 / 10) _ghosts.RemoveAt(0);
                return;
            }

            _hits[key] = 0;
            _main.Enqueue(key);
        }
    }
}
