namespace Pinyon.Entries;

/// <summary>
/// Gives a missing key a version that is at least that of the key's last delete. A reader can then tell that the key
/// was already missing at an earlier time. Keys share their versions by hash. Thread-safe.
/// </summary>
internal sealed class RemovalVersionTable
{
    private const int StripeCount = 1024;

    private ulong[]? _versions;

    /// <summary>Records a delete. Call this method before readers can miss the key.</summary>
    public void Record(ulong keyHash, ulong version)
    {
        ulong[] versions = LazyInitializer.EnsureInitialized(ref _versions, static () => new ulong[StripeCount]);
        Atomic.Raise(ref versions[keyHash % StripeCount], version);
    }

    /// <summary>Returns the version of a key that a lookup has just missed, or 0.</summary>
    public ulong Get(ulong keyHash)
    {
        Volatile.ReadBarrier(); // The store must be read before this table.
        return _versions is { } versions ? Volatile.Read(ref versions[keyHash % StripeCount]) : 0;
    }
}
