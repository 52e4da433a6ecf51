using Pinyon.HitRates.References;
using Pinyon.Store.Eviction;

namespace Pinyon.HitRates.Caches;

/// <summary>Runs an eviction policy without a store and without shards, limited by the number of entries.</summary>
internal sealed class PolicyCache : ITracedCache
{
    private readonly FakeEntries _entries;
    private readonly IEvictionPolicy _policy;
    private readonly ulong _seed;
    private readonly int[] _numbers;
    private readonly uint[] _keys;
    private readonly Stack<int> _free = [];

    /// <summary>Creates an empty cache.</summary>
    /// <param name="capacity">The maximum number of entries.</param>
    /// <param name="unique">The number of distinct keys in the trace.</param>
    /// <param name="seed">Varies the key hashes.</param>
    /// <param name="createPolicy">Creates the policy.</param>
    public PolicyCache(int capacity, int unique, int seed, Func<PolicyEntryAccessor, IEvictionPolicy> createPolicy)
    {
        _entries = new FakeEntries(capacity + 1);
        _policy = createPolicy(_entries.Entries);
        _seed = KeyMixer.Seed(seed);
        _numbers = new int[unique];
        _keys = new uint[capacity + 2];
        for (int number = capacity + 1; number > 0; number--) _free.Push(number);
    }

    public IEvictionPolicy Policy => _policy;

    public bool Access(uint key, long now)
    {
        ulong hash = KeyMixer.Mix(key ^ _seed);
        int number = _numbers[key];
        if (number != 0)
        {
            _policy.RecordHit(FakeEntries.Reference(number), hash, now);
            return true;
        }

        _policy.RecordMiss(hash);
        number = _free.Pop();
        _numbers[key] = number;
        _keys[number] = key;
        _policy.Add(_entries.Write(number, hash, 1), hash, now);
        while (_policy.TotalCharge > _policy.Capacity) Free(FakeEntries.Number(_policy.Evict(now)));
        return false;
    }

    public void Dispose() => _entries.Dispose();

    private void Free(int number)
    {
        _numbers[_keys[number]] = 0;
        _free.Push(number);
    }
}
