namespace Pinyon.Messages;

/// <summary>Describes an atomic read-modify-write operation that the owner applies to one entry.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Amount">
/// For <see cref="PeerUpdateKind.Increment"/>, the number to add. For <see cref="PeerUpdateKind.SetRange"/>, the
/// non-negative byte offset to write at. Zero for other kinds.
/// </param>
internal sealed record PeerUpdate(PeerUpdateKind Kind, long Amount = 0) : PeerDetail
{
    /// <summary>Whether the update returns the entry's previous value, which can be large.</summary>
    public bool ReturnsOldValue => Kind is PeerUpdateKind.GetAndSet or PeerUpdateKind.GetAndRemove;

    /// <summary>Whether the update changes only the entry's expiration and leaves its value unchanged.</summary>
    public bool ChangesExpiration =>
        Kind is PeerUpdateKind.Expire or PeerUpdateKind.ExpireAndIdle or PeerUpdateKind.Persist or PeerUpdateKind.Idle;

    /// <summary>Whether the update applies only to an existing entry, and does nothing if the key is missing.</summary>
    public bool NeedsEntry => ChangesExpiration || Kind is PeerUpdateKind.GetAndRemove;
}
