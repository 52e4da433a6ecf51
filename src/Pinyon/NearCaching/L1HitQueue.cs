using System.Collections.Concurrent;

namespace Pinyon.NearCaching;

/// <summary>A bounded queue of the keys that an L1 cache has served, which are reported to their owners.</summary>
internal sealed class L1HitQueue
{
    /// <summary>The maximum memory of the queued keys, in bytes. Further keys are dropped.</summary>
    private const long MaxQueuedBytes = 2 << 20;

    /// <summary>The estimated memory of one queued key in bytes, in addition to the key's own bytes.</summary>
    private const int KeyOverheadBytes = 64;

    private readonly ConcurrentQueue<CacheKey> _keys = [];
    private long _queuedBytes;

    /// <summary>
    /// The number of the current report period. An L1 entry adds its key once per period. The number stays 0, and no
    /// key is added, if hits are not reported.
    /// </summary>
    public int Period { get; set; }

    public void Add(in CacheKey key)
    {
        int bytes = key.Bytes.Length + KeyOverheadBytes;
        if (Interlocked.Add(ref _queuedBytes, bytes) <= MaxQueuedBytes) _keys.Enqueue(key);
        else Interlocked.Add(ref _queuedBytes, -bytes);
    }

    public bool TryTake(out CacheKey key)
    {
        if (!_keys.TryDequeue(out key)) return false;
        Interlocked.Add(ref _queuedBytes, -(key.Bytes.Length + KeyOverheadBytes));
        return true;
    }
}
