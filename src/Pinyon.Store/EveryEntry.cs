namespace Pinyon.Store;

/// <summary>A scan filter that matches every entry and, optionally, every tombstone.</summary>
internal readonly struct EveryEntry(bool withTombstones) : IEntryFilter
{
    public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
        info.IsTombstone && !withTombstones ? 0u : 1;
}
