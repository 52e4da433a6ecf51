using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>The store memory that buffered writes have reserved, so that their commit is not refused halfway.</summary>
internal struct StoreReservation(EntryStore store)
{
    /// <summary>The estimated store memory of an entry, apart from its key and value.</summary>
    private const int EntryOverheadBytes = 64;

    private long _bytes;

    /// <summary>Reserves the memory that a write needs in its current state.</summary>
    /// <returns><see cref="WriteStatus.Stored"/>, or the reason why the store would refuse the write.</returns>
    public WriteStatus Add(BufferedWrite write)
    {
        if (write.Entry is not { } entry) return WriteStatus.Stored;
        bool grows = entry.Length > (write.Stored?.Length ?? 0);
        if (grows && !store.CanHold(write.Key.StoreKey, entry.Length)) return WriteStatus.TooLarge;

        long growth = GetUnevictableBytes(write.Key, entry) - GetUnevictableBytes(write.Key, write.Stored);
        long missingBytes = growth - write.ReservedStoreBytes;
        if (missingBytes <= 0) return WriteStatus.Stored;
        if (!store.TryReserveUnevictable(write.Key.StoreKey, missingBytes)) return WriteStatus.OutOfMemory;
        write.ReservedStoreBytes += missingBytes;
        _bytes += missingBytes;
        return WriteStatus.Stored;
    }

    public void Release()
    {
        if (_bytes > 0) store.ReleaseUnevictable(_bytes);
        _bytes = 0;
    }

    private readonly long GetUnevictableBytes(in CacheKey key, EntryMetadata? state) =>
        state is { Attributes: var times } && !store.IsEvictable(times.ExpiresAt, times.TimeToIdle)
            ? EntryOverheadBytes + key.Bytes.Length + state.Value.Length
            : 0;
}
