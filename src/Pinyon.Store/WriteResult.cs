using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>The outcome of a write, a removal or an expiration change, with the key's version afterwards.</summary>
/// <param name="Status">The outcome of the operation.</param>
/// <param name="CurrentVersion">
/// The new version if the operation stored something, the existing version if nothing changed, or 0 if the key has no
/// entry. If an earlier removal causes <see cref="Condition.IfNewer"/> to fail, this is the version of the key's
/// tombstone or tombstone watermark.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriteResult(WriteStatus Status, ulong CurrentVersion);

/// <summary>The outcome of a write, a removal or an expiration change.</summary>
internal enum WriteStatus : byte
{
    /// <summary>The value or the new expiration was stored.</summary>
    Stored,

    /// <summary>The entry existed and was removed.</summary>
    Removed,

    /// <summary>There was no entry to remove or to change.</summary>
    NotFound,

    /// <summary>The operation's <see cref="Condition"/> was not met, so nothing changed.</summary>
    ConditionFailed,

    /// <summary>
    /// The value is too large for the store, or does not fit at the moment because too much memory cannot be evicted
    /// (values that are pinned or still being written). Nothing was changed or evicted.
    /// </summary>
    TooLarge,

    /// <summary>The store is full, and may not evict entries to make space. Nothing was changed.</summary>
    OutOfMemory,
}
