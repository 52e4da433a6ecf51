namespace Pinyon.Values;

/// <summary>
/// The data type of an entry's value. The numeric values are part of the wire format, and must fit into three bits.
/// </summary>
internal enum EntryType : byte
{
    /// <summary>Opaque bytes. This is the only type whose value <see cref="CacheGroup"/> reads and updates.</summary>
    String,

    /// <summary>A map from fields to values.</summary>
    Hash,

    /// <summary>An unordered set of members.</summary>
    Set,

    /// <summary>A set of members that are ordered by their scores.</summary>
    SortedSet,

    /// <summary>A sequence of elements.</summary>
    List,

    /// <summary>A <see cref="FileDescription"/>. A member of protocol 4 never receives one.</summary>
    File,
}
