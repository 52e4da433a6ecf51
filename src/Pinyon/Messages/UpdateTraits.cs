namespace Pinyon.Messages;

/// <summary>The properties of a <see cref="PeerUpdateKind"/> that decide how it is validated and applied.</summary>
[Flags]
internal enum UpdateTraits
{
    None = 0,

    /// <summary>The update replaces or removes the whole entry, and returns the previous value.</summary>
    ReturnsOldValue = 1 << 0,

    /// <summary>The update removes the entry.</summary>
    Removes = 1 << 1,

    /// <summary>The update writes at the offset <see cref="PeerUpdate.Amount"/>, which must not be negative.</summary>
    HasOffset = 1 << 2,

    /// <summary>The update gives the entry the time to live of the request's item.</summary>
    SetsTimeToLive = 1 << 3,

    /// <summary>The update gives the entry the time to idle of the request's item.</summary>
    SetsTimeToIdle = 1 << 4,

    /// <summary>The update removes the time to live, on condition that the entry has one.</summary>
    RemovesTimeToLive = 1 << 5,
}
