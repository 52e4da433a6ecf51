using System.Runtime.InteropServices;

namespace Pinyon.Entries;

/// <summary>The length, version and attributes of a stored entry.</summary>
/// <param name="Length">The length of the value in bytes.</param>
/// <param name="Version">The version of the entry's last write.</param>
/// <param name="Attributes">The entry's expiration, type and tags.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryMetadata(long Length, ulong Version, EntryAttributes Attributes);
