using Pinyon.Values;

namespace Pinyon;

/// <summary>A value to store in the cache, with its content type, flags, expiration settings and tags.</summary>
public readonly record struct CacheValue
{
    /// <summary>Creates a value from its bytes.</summary>
    public CacheValue(ReadOnlyMemory<byte> bytes, uint flags = 0, TimeSpan? timeToLive = null)
    {
        Bytes = bytes;
        Flags = flags;
        TimeToLive = timeToLive;
    }

    /// <summary>
    /// The value, from 0 bytes up to the size limit of the owner's store. Do not modify the bytes until the write
    /// completes.
    /// </summary>
    public ReadOnlyMemory<byte> Bytes { get; init; }

    /// <summary>Application-defined flags, stored with the value and returned with it.</summary>
    public uint Flags { get; init; }

    /// <summary>
    /// The time after which the entry expires, rounded up to whole milliseconds. Null uses the group's default; without
    /// a default, the entry does not expire.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// The media type of the value, such as <c>application/json</c>, or null for none. It is stored with the value and
    /// returned with it, and must have 1 to 255 printable ASCII characters. A common type adds up to 2 bytes to the
    /// entry's size, and any other type its length plus 3 bytes.
    /// </summary>
    public string? ContentType { get; init; }

    /// <summary>
    /// The time without access after which the entry expires. Null uses the group's default; without a default, there
    /// is no idle limit.
    /// </summary>
    public TimeSpan? TimeToIdle { get; init; }

    /// <summary>
    /// Tags for removing related entries together with <see cref="CacheGroup.RemoveByTagAsync"/>. An entry can have up
    /// to 16 tags of 1 to 255 UTF-8 bytes each. Each tag adds its length plus two bytes to the entry's size. Tags that
    /// start with U+0000 are reserved.
    /// </summary>
    public IReadOnlyList<string>? Tags { get; init; }

    /// <summary>
    /// Marks the key as hot, so that other nodes may put the entry in their near caches from the first read, provided
    /// that <see cref="GroupOptions.EnableNearCache"/> is set. The mark lasts until the key is written without it. Each
    /// owner remembers the 1,024 most recently marked keys.
    /// </summary>
    public bool IsHot { get; init; }

    /// <summary>The data type. Only the import of a collection stores a value that is not a string.</summary>
    internal EntryType Type { get; init; }
}
