using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Pinyon.NearCaching;

/// <summary>A bounded queue of the keys that an L1 cache has served, which are reported to their owners.</summary>
internal sealed class L1HitQueue
{
    /// <summary>The maximum memory of the queued keys, in bytes. Further keys are dropped.</summary>
    private const long MaxQueuedBytes = 2 << 20;

    /// <summary>The estimated memory of one queued key in bytes, in addition to the key's own bytes.</summary>
    private const int KeyOverheadBytes = 64;

    private readonly ConcurrentQueue<byte[]> _keys = [];
    private readonly MemoryBudget _memory = new(MaxQueuedBytes);

    /// <summary>
    /// The number of the current report period. An L1 entry adds its key once per period. No key is added in
    /// period 0, before the first report.
    /// </summary>
    public int Period { get; set; }

    public void Add(byte[] key)
    {
        if (_memory.TryReserve(key.Length + KeyOverheadBytes)) _keys.Enqueue(key);
    }

    public bool TryTake([NotNullWhen(true)] out byte[]? key)
    {
        if (!_keys.TryDequeue(out key)) return false;
        _memory.Release(key.Length + KeyOverheadBytes);
        return true;
    }
}
