namespace Pinyon;

/// <summary>A cached value and its metadata, as read from the cache.</summary>
/// <param name="Value">The value's bytes. The memory is a copy that belongs to the caller.</param>
/// <param name="Flags">The application-defined flags that were stored with the value.</param>
/// <param name="Version">
/// The entry's version, a hybrid logical clock timestamp that increases with every write of the key.
/// </param>
/// <param name="TimeToLive">The remaining time to live, or null if the entry does not expire.</param>
public readonly record struct CacheEntry(
    ReadOnlyMemory<byte> Value,
    uint Flags,
    ulong Version,
    TimeSpan? TimeToLive)
{
    /// <summary>
    /// A value above 64 KB that was opened (<see cref="Group.OpenAsync"/>), in the place of its bytes. Read it
    /// once, from its beginning to its end, and dispose it. Null with all other values.
    /// </summary>
    internal Stream? Stream { get; init; }

    /// <summary>Bytes of the value.</summary>
    public long Length => Stream?.Length ?? Value.Length;
}
