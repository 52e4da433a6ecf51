using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>The metadata of a stored entry: everything except its key and value.</summary>
/// <param name="Length">The length of the value, in bytes.</param>
/// <param name="Version">The version that was set by the last write or expiration change.</param>
/// <param name="Flags">
/// The caller-defined flags that were written with the value. The store does not interpret them.
/// </param>
/// <param name="ExpiresAt">
/// The time at which the time to live ends, in milliseconds on the caller's clock, or 0 for no time to live.
/// </param>
/// <param name="TimeToIdle">The time to idle in milliseconds, or 0 for none.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryInfo(long Length, ulong Version, uint Flags, long ExpiresAt, long TimeToIdle)
{
    /// <summary>
    /// A caller-defined bit that was written with the value (see <see cref="WriteOptions.IsMarked"/>). The store does
    /// not interpret it.
    /// </summary>
    public bool IsMarked { get; init; }

    /// <summary>
    /// Whether the record is a tombstone, which marks a removed key until <see cref="ExpiresAt"/>. Only scans that
    /// request tombstones return them.
    /// </summary>
    public bool IsTombstone { get; init; }
}
