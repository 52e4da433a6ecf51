namespace Pinyon.Store.Removals;

/// <summary>
/// A store's tombstone watermarks, one for each partition of the key space. A write under
/// <see cref="Condition.IfNewer"/> to an absent key is rejected if its version is at or below the key's watermark.
/// </summary>
internal sealed class TombstoneWatermarks
{
    // Selects which watermark applies to a key. A watermark is a version threshold: it replaces dropped tombstones
    // (records of removals), and rejects late writes at or below it. Null if all keys share one watermark.
    private readonly Func<ReadOnlySpan<byte>, int>? _selector;
    private readonly ulong[] _versions;

    public TombstoneWatermarks(StoreOptions options)
    {
        _selector = options.WatermarkSelector;
        _versions = new ulong[options.WatermarkCount];
    }

    public int Count => _versions.Length;

    public ulong Get(int index) => Volatile.Read(ref _versions[index]);

    public ulong GetForKey(scoped ReadOnlySpan<byte> key) => Get(GetIndex(key));

    public int GetIndex(scoped ReadOnlySpan<byte> key) => _selector is null ? 0 : _selector(key);

    public void Raise(int index, ulong version)
    {
        ref ulong watermark = ref _versions[index];
        ulong current = Volatile.Read(ref watermark);
        while (current < version)
        {
            ulong original = Interlocked.CompareExchange(ref watermark, version, current);
            if (original == current) return;
            current = original;
        }
    }
}
