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
    /// entry's version (last writer wins).
    /// </summary>
    /// <remarks>
    /// <para>
    /// If the versions are equal, a removal is applied, and a write is applied only if its value sorts after the stored
    /// value in byte order.
    /// </para>
    /// <para>
    /// A write to a key without an entry must also be newer than any removal of that key. Its version must therefore
    /// exceed the key's tombstone (the record of a removal) and the key's tombstone watermark (see
    /// <see cref="EntryStore.GetWatermark"/>). The watermark is ignored if it is below
    /// <see cref="WriteOptions.ExpectedVersion"/>. No other condition considers tombstones or watermarks.
    /// </para>
    /// </remarks>
    IfNewer,
}
