namespace Pinyon.Store.Removals;

/// <summary>
/// A store's tombstone watermarks, one for each partition of the key space. A write under
/// <see cref="Condition.IfNewer"/> to an absent key is rejected if its version is at or below the key's watermark.
/// </summary>
internal sealed class Floors
{
    // All shards share the watermarks, because the keys of one partition are spread over all shards. A watermark only
    // increases.
    private readonly Func<ReadOnlySpan<byte>, int>? _numberOf;
    private readonly ulong[] _versions;

    public Floors(StoreOptions options)
    {
        _numberOf = options.FloorOf;
        _versions = new ulong[options.Floors];
    }

    public int Count => _versions.Length;

    public ulong At(int number) => Volatile.Read(ref _versions[number]);

    public ulong Of(scoped ReadOnlySpan<byte> key) => At(NumberOf(key));

    public int NumberOf(scoped ReadOnlySpan<byte> key) => _numberOf is null ? 0 : _numberOf(key);

    public void Raise(int number, ulong version)
    {
        ref ulong floor = ref _versions[number];
        ulong seen = Volatile.Read(ref floor);
        while (seen < version)
        {
            ulong before = Interlocked.CompareExchange(ref floor, version, seen);
            if (before == seen) return;
            seen = before;
        }
    }
}
