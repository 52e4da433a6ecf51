using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Store.Tracking;

/// <summary>
/// A bounded log of the hashes of a shard's recently read keys, from which the reads are reported to other stores that
/// have copies of the entries. Callers must hold the shard's lock.
/// </summary>
/// <param name="shardBits">The base-2 logarithm of the number of shards, among which the limits are divided.</param>
internal sealed class ReadLog(int shardBits)
{
    // Logging every read would cost more than the read itself, so the log has two selective queues:
    //
    // Hits. A key is logged once per period, and the store's user decides when a period ends. A bitmap with one bit per
    // key (a Bloom filter with one hash function) suppresses the repetitions. If two keys share a bit, only the first
    // to be read is logged, which is probably the hotter one. Each period maps the keys to different bits.
    //
    // Idle restarts. Time is divided into steps of at most an eighth of an entry's time to idle. A read is logged if it
    // moves the entry's expiration into a later step. The last logged expiration is therefore less than one step behind
    // the real one, without any additional state in the entry.

    /// <summary>The maximum number of hits that wait in the logs of one store. Further hits are not logged.</summary>
    public const int MaxHits = 16_384;

    /// <summary>The maximum number of idle restarts that wait in the logs of one store.</summary>
    public const int MaxIdleRestarts = 65_536;

    /// <summary>The size of one shard's filter, in bytes.</summary>
    public const int FilterBytes = (1 << FilterIndexBits) / 8;

    private const int FilterIndexBits = 18;
    private const int MinStepsPerTimeToIdle = 8;
    private const ulong GoldenRatio = 0x9E37_79B9_7F4A_7C15;

    private readonly Queue<ulong> _hits = [];
    private readonly Queue<ulong> _idleRestarts = [];
    private ulong[] _filter = [];
    private ulong _multiplier = GoldenRatio;

    /// <summary>Whether reads are logged. Changing the value empties the log.</summary>
    public bool IsEnabled
    {
        get => _filter.Length > 0;
        set
        {
            if (value == IsEnabled) return;
            _filter = value ? new ulong[FilterBytes / sizeof(ulong)] : [];
            _hits.Clear();
            _hits.TrimExcess();
            _idleRestarts.Clear();
            _idleRestarts.TrimExcess();
        }
    }

    /// <summary>Logs a hit, unless the key was already logged in this period. The log must be enabled.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RecordHit(ulong hash)
    {
        int bit = GetFilterBit(hash);
        if ((_filter[bit >> 6] & (1UL << bit)) == 0) AppendHit(hash, bit);
    }

    /// <summary>Logs a read that postponed an entry's expiration, if the expiration moved into a later step.</summary>
    /// <param name="hash">The hash of the entry's key.</param>
    /// <param name="timeToIdle">The entry's time to idle, in milliseconds.</param>
    /// <param name="before">The entry's expiration time before the read.</param>
    /// <param name="after">The entry's expiration time after the read.</param>
    public void RecordIdleRestart(ulong hash, long timeToIdle, long before, long after)
    {
        if (!IsEnabled) return;

        // Offset the steps by a part of the hash, so that the keys do not all enter their next step at the same time.
        int stepBits = BitOperations.Log2((ulong)(timeToIdle / MinStepsPerTimeToIdle));
        ulong offset = (uint)hash;
        bool isSameStep = ((ulong)before + offset) >> stepBits == ((ulong)after + offset) >> stepBits;
        if (!isSameStep && _idleRestarts.Count < MaxIdleRestarts >> shardBits) _idleRestarts.Enqueue(hash);
    }

    public bool TryTakeHit(out ulong hash) => _hits.TryDequeue(out hash);

    public bool TryTakeIdleRestart(out ulong hash) => _idleRestarts.TryDequeue(out hash);

    /// <summary>Allows the next hit of a key to be logged, even if the key was already logged in this period.</summary>
    public void AllowRepeat(ulong hash)
    {
        int bit = GetFilterBit(hash);
        _filter[bit >> 6] &= ~(1UL << bit);
    }

    /// <summary>Starts a new period, in which the next hit of every key is logged.</summary>
    public void StartPeriod()
    {
        Array.Clear(_filter);
        _multiplier *= GoldenRatio;
    }

    private int GetFilterBit(ulong hash) => (int)((hash * _multiplier) >> (64 - FilterIndexBits));

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void AppendHit(ulong hash, int bit)
    {
        if (_hits.Count >= MaxHits >> shardBits) return;
        _filter[bit >> 6] |= 1UL << bit;
        _hits.Enqueue(hash);
    }
}
