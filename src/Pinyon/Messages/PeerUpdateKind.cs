namespace Pinyon.Messages;

/// <summary>The atomic read-modify-write operations that an owner can apply to an entry.</summary>
/// <remarks>
/// If the key is missing, operations that store a value create the entry with the item's expiration, tags, content type
/// and flags. An existing entry retains its own, except that <see cref="GetAndSet"/> replaces the whole entry.
/// </remarks>
internal enum PeerUpdateKind : byte
{
    /// <summary>
    /// Adds a number to an entry that stores a 64-bit integer as decimal text, and returns the sum. If the entry is
    /// missing, the number is added to the initial value in the request, or to 0 if the request has none.
    /// </summary>
    Increment,

    /// <summary>Appends bytes to the value and returns the new length. A missing entry is treated as empty.</summary>
    Append,

    /// <summary>
    /// Overwrites part of the value, starting at an offset, and returns the new length. A value that is shorter than
    /// the offset is padded with zeros.
    /// </summary>
    SetRange,

    /// <summary>Stores a value and returns the previous value.</summary>
    GetAndSet,

    /// <summary>Removes an entry and returns its value.</summary>
    GetAndRemove,

    /// <summary>Sets the entry's time to live, where zero means no expiration. The time to idle is unchanged.</summary>
    Expire,

    /// <summary>Sets both the entry's time to live and its time to idle. Zero removes the respective limit.</summary>
    ExpireAndIdle,

    /// <summary>
    /// Removes the entry's time to live. Returns <see cref="PeerStatus.ConditionFailed"/> if the entry has none.
    /// </summary>
    Persist,

    /// <summary>Sets the entry's time to idle, where zero means no limit. The time to live is unchanged.</summary>
    Idle,
}
