namespace Pinyon.Store.Tests.Kit;

/// <summary>Base class of the store tests that run once for each setup, with one subclass per aspect.</summary>
public abstract class StoreKit(StoreSetup setup) : IDisposable
{
    private const long LargeBudget = 64 << 20;

    private readonly List<EntryStore> _made = [];
    private readonly Dictionary<long, EntryStore> _probes = [];
    private readonly Dictionary<(int, EntryInfo, WriteOptions, long), long> _charges = [];

    public void Dispose()
    {
        _made.ForEach(store => store.Dispose());
        GC.SuppressFinalize(this);
    }

    /// <summary>Creates a store that is large enough never to evict.</summary>
    private protected EntryStore Create() => Create(LargeBudget);

    private protected EntryStore Create(long budget) => Create(new StoreOptions { BudgetBytes = budget });

    private protected EntryStore Create(StoreOptions options)
    {
        var store = new EntryStore(options with { Eviction = setup.Eviction ?? options.Eviction }, setup.ShardCount);
        _made.Add(store);
        return store;
    }

    /// <summary>
    /// Returns the charge of one entry in a store with the given budget, independent of other entries.
    /// </summary>
    private protected long ChargeOf(int keyLength, in EntryInfo info, long budget = LargeBudget)
    {
        var options = new WriteOptions(
            1, info.Flags == 0 ? 0u : 1, info.ExpiresAt == 0 ? 0 : long.MaxValue,
            info.TimeToIdle == 0 ? 0 : long.MaxValue);
        var sized = new EntryInfo(info.Length, 0, 0, 0, 0) { IsTombstone = info.IsTombstone };
        (int, EntryInfo, WriteOptions, long) shape = (keyLength, sized, options, budget);
        if (_charges.TryGetValue(shape, out long charge)) return charge;

        if (!_probes.TryGetValue(budget, out EntryStore? probe)) _probes[budget] = probe = Create(budget);
        long before = probe.Statistics.Bytes;
        string key = new('k', keyLength);
        if (info.IsTombstone) probe.Delete(key, options);
        else probe.Put(key, new string('v', (int)info.Length), options).Status.ShouldBe(WriteStatus.Stored);
        charge = probe.Statistics.Bytes - before;
        probe.Put(key, "", new WriteOptions(1)); // also replaces a tombstone
        probe.Delete(key);
        return _charges[shape] = charge;
    }
}
