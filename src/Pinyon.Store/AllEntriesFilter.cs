namespace Pinyon.Store;

/// <summary>A scan filter that matches every entry and, optionally, every tombstone.</summary>
internal readonly struct AllEntriesFilter(bool includeTombstones) : IEntryFilter
{
    public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
        info.IsTombstone && !includeTombstones ? 0u : 1;
}
