using Pinyon.Store;

namespace Pinyon.Entries.LargeValues;

/// <summary>A stored entry whose memory is pinned, so that its value can be streamed without copying.</summary>
/// <param name="Info">The store's metadata for the entry, or <c>default</c> if the key has no entry.</param>
/// <param name="Prefix">
/// The entry's first bytes, which include the whole prefix; empty if the entry has no prefix.
/// </param>
/// <param name="Stream">The stream over the value, or null if the key has no entry. The caller must dispose it.</param>
internal sealed record PinnedEntry(EntryInfo Info, byte[] Prefix, ValueStream? Stream);
