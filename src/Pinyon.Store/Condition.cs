namespace Pinyon.Store;

/// <summary>
/// The precondition that a key's current entry must meet for a write, removal or expiration change to be applied. An
/// expired entry counts as absent.
/// </summary>
internal enum Condition : byte
{
    /// <summary>The operation is applied unconditionally.</summary>
    Always,

    /// <summary>The operation is applied only if the key has no entry.</summary>
    IfAbsent,

    /// <summary>The operation is applied only if the key has an entry.</summary>
    IfPresent,

    /// <summary>
    /// The operation is applied only if the key has an entry whose version equals
    /// <see cref="WriteOptions.ExpectedVersion"/>.
    /// </summary>
    IfVersion,

    /// <summary>
    /// The operation is applied only if the key has no entry, or <see cref="WriteOptions.Version"/> is higher than the
    /// entry's version (last writer wins). If the versions are equal, a removal beats a value, and of two values the
    /// one that is greater in byte order wins.
    /// </summary>
    /// <remarks>
    /// A write to a key without an entry must also have a higher version than the key's tombstone and the key's
    /// tombstone watermark. The watermark is ignored if it is below <see cref="WriteOptions.ExpectedVersion"/>. No
    /// other condition considers tombstones or watermarks.
    /// </remarks>
    IfNewer,
}
