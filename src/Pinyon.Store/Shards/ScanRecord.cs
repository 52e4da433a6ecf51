using System.Runtime.InteropServices;

namespace Pinyon.Store.Shards;

/// <summary>
/// The data that a <see cref="ScanBuffer"/> captures for one entry under the shard's lock, and later passes to the
/// scan's sink.
/// </summary>
/// <param name="KeyStart">The offset of the entry's key in the scan's key buffer.</param>
/// <param name="KeyLength">The length of the key, in bytes.</param>
/// <param name="ConsumerMask">The filter's result: one bit for each scan consumer that wants the entry.</param>
/// <param name="Info">The entry's metadata at the time it was scanned.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ScanRecord(int KeyStart, int KeyLength, uint ConsumerMask, EntryInfo Info);
