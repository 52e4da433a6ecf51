namespace Pinyon.Store;

/// <summary>
/// Selects the entries that a store scan visits, before any data is copied. If several consumers share one scan, the
/// filter also selects the consumers that receive each entry.
/// </summary>
/// <remarks>
/// The filter is called while the scanned shard's lock is held. It must be fast, depend only on its arguments, not
/// throw, and not call the store. Implement it as a struct to keep the scan free of allocations.
/// </remarks>
internal interface IEntryFilter
{
    /// <summary>Returns the set of scan consumers that want an entry, as a bit mask.</summary>
    /// <param name="key">The entry's key. Valid only during this call.</param>
    /// <param name="info">The metadata of the entry or tombstone (see <see cref="EntryInfo.IsTombstone"/>).</param>
    /// <returns>One bit for each of up to 32 consumers that share the scan, or 0 to skip the entry.</returns>
    uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info);
}

/// <summary>A scan filter that matches every entry and, optionally, every tombstone.</summary>
internal readonly struct AllEntriesFilter(bool includeTombstones) : IEntryFilter
{
    public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
        info.IsTombstone && !includeTombstones ? 0u : 1;
}
