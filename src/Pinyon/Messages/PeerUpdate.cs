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
