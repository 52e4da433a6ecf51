using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>Describes an atomic read-modify-write operation that the owner applies to one entry.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Amount">For <see cref="PeerUpdateKind.Increment"/>, the number to add. Zero for other kinds.</param>
internal sealed record PeerUpdate(PeerUpdateKind Kind, long Amount = 0) : PeerDetail
{
    /// <summary>The change that is reported after the update has been applied.</summary>
    public KeyChange Change => ChangesExpiration ? KeyChange.ExpirationChanged : KeyChange.Incremented;

    /// <summary>Whether the update changes only an entry's expiration, and does nothing to a missing key.</summary>
    public bool ChangesExpiration => Kind is not PeerUpdateKind.Increment;
}

/// <summary>The atomic read-modify-write operations that an owner can apply to an entry.</summary>
/// <remarks>
/// If the key is missing, an increment creates the entry with the item's expiration, tags, content type and flags. An
/// existing entry retains its own.
/// </remarks>
internal enum PeerUpdateKind : byte
{
    /// <summary>
    /// Adds a number to an entry that stores a 64-bit integer as decimal text, and returns the sum. If the entry is
    /// missing, the number is added to the initial value in the request, or to 0 if the request has none.
    /// </summary>
    Increment,

    /// <summary>Sets the entry's time to live, where zero means no expiration. The time to idle is unchanged.</summary>
    Expire,

    /// <summary>Sets both the entry's time to live and its time to idle. Zero removes the respective limit.</summary>
    ExpireAndIdle,

    /// <summary>Sets the entry's time to idle, where zero means no limit. The time to live is unchanged.</summary>
    Idle,
}
