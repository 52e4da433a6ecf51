namespace Pinyon.Values;

/// <summary>What is wrong with a group's origin. Members exchange the values by number, so only append.</summary>
internal enum OriginFault
{
    /// <summary>Loads fail for a reason that no other value describes.</summary>
    Error,

    /// <summary>The loader gets no usable connection.</summary>
    Unreachable,

    /// <summary>The origin rejects the loader's credentials, or denies it access to a key.</summary>
    Denied,

    /// <summary>Loads time out, or are overdue.</summary>
    Hanging,

    /// <summary>Loads succeed, but only after they have become overdue.</summary>
    Slow,

    /// <summary>Callers request more loads than the limit on concurrent loads lets the origin complete.</summary>
    Overloaded,

    /// <summary>The origin's response may need an option of the group, which the error's message names.</summary>
    Quirk,
}
