namespace Pinyon.Store;

/// <summary>
/// How often an entry was accessed after it was first written, on a scale that all eviction policies share. The numeric
/// values are part of the wire format.
/// </summary>
internal enum AccessFrequency : byte
{
    /// <summary>The frequency is not specified. A write with this frequency counts as an ordinary new write.</summary>
    Unspecified,

    /// <summary>The entry was not accessed.</summary>
    Never,

    /// <summary>The entry is too new to be judged by its accesses, like a session that has just started.</summary>
    New,

    /// <summary>The entry was accessed once.</summary>
    Once,

    /// <summary>The entry was accessed at least twice.</summary>
    Repeatedly,
}
