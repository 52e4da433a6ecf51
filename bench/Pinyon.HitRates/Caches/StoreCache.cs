using System.Buffers.Binary;
using Pinyon.HitRates.Traces;
using Pinyon.Store;
using Pinyon.Store.Shards;

namespace Pinyon.HitRates.Caches;

/// <summary>Runs a policy in the real store, with shards, the slab allocator and buffered read events.</summary>
internal sealed class StoreCache : ITracedCache
{
    private const int MaxValueBytes = 1 << 20;
    private const long AmpleBytes = 256 << 20;
    private const int BytesWhenCounted = 256;

    private readonly EntryStore _store;
    private readonly Trace _trace;
    private readonly byte[] _value = new byte[MaxValueBytes];
    private readonly ulong _seed;
    private readonly bool _isLimitedByEntries;

    /// <summary>Creates an empty cache.</summary>
    /// <param name="limits">The result of <see cref="WithinEntries"/> or <see cref="WithinBytes"/>.</param>
    /// <param name="trace">Provides the size of each value.</param>
    /// <param name="seed">
    /// Varies the keys and therefore their hashes, in addition to the store's own random hash seed.
    /// </param>
    /// <param name="shards">The number of shards, a power of two, or 0 for the store's default.</param>
    public StoreCache(StoreOptions limits, Trace trace, int seed, int shards)
    {
        _trace = trace;
        _seed = (ulong)seed << 32;
        _isLimitedByEntries = limits.MaxEntries > 0;
        int count = shards > 0 ? shards : ShardPlanner.GetShardCount(limits, Environment.ProcessorCount);
        _store = new EntryStore(limits, count);
    }

    /// <summary>Returns options for a store that is limited by its entry count and has ample memory.</summary>
    public static StoreOptions WithinEntries(int entries) => new()
    {
        BudgetBytes = AmpleBytes + (long)entries * BytesWhenCounted,
        MaxEntries = entries,
        MaxValueBytes = MaxValueBytes,
    };

    /// <summary>Returns options for a store that is limited only by a byte budget.</summary>
    public static StoreOptions WithinBytes(long budget) => new()
    {
        BudgetBytes = budget,
        MaxValueBytes = MaxValueBytes,
    };

    public bool Access(uint key, long now)
    {
        Span<byte> bytes = stackalloc byte[EntryCharge.KeyLength];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, key ^ _seed);
        var hashed = new EntryKey(bytes);
        var sink = default(DiscardingSink);
        if (_store.Read(hashed, now, ref sink) == ReadStatus.Found) return true;
        int length = _isLimitedByEntries ? 1 : EntryCharge.LengthOf(_trace, (int)now);
        _store.Write(hashed, _value.AsSpan(0, length), default, now);
        return false;
    }

    public void Dispose() => _store.Dispose();
}
