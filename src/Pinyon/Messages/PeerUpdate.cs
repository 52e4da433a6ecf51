using static Pinyon.Messages.UpdateTraits;

namespace Pinyon.Messages;

/// <summary>Describes an atomic read-modify-write operation that the owner applies to one entry.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Amount">
/// For <see cref="PeerUpdateKind.Increment"/>, the number to add. For <see cref="PeerUpdateKind.SetRange"/>, the
/// non-negative byte offset to write at. Zero for other kinds.
/// </param>
internal sealed record PeerUpdate(PeerUpdateKind Kind, long Amount = 0) : PeerDetail
{
    /// <summary>
    /// One row for each kind of update. The codec, routing, replication and key events take an update's rules from its
    /// row.
    /// </summary>
    private (UpdateTraits Traits, KeyChange Change) Row => Kind switch
    {
        PeerUpdateKind.Increment => (None, KeyChange.Incremented),
        PeerUpdateKind.Append => (None, KeyChange.Appended),
        PeerUpdateKind.SetRange => (HasOffset, KeyChange.RangeSet),
        PeerUpdateKind.GetAndSet => (UpdateTraits.ReturnsOldValue, KeyChange.Set),
        PeerUpdateKind.GetAndRemove => (UpdateTraits.ReturnsOldValue | Removes, KeyChange.Removed),
        PeerUpdateKind.Expire => (SetsTimeToLive, KeyChange.ExpirationChanged),
        PeerUpdateKind.ExpireAndIdle => (SetsTimeToLive | SetsTimeToIdle, KeyChange.ExpirationChanged),
        PeerUpdateKind.Persist => (RemovesTimeToLive, KeyChange.Persisted),
        PeerUpdateKind.Idle => (SetsTimeToIdle, KeyChange.ExpirationChanged),
        _ => default,
    };

    /// <summary>Whether this version knows the kind of update, and the amount is valid for that kind.</summary>
    public bool IsValid => Enum.IsDefined(Kind) && (Amount >= 0 || !Has(HasOffset));

    /// <summary>The change that is reported after the update has been applied.</summary>
    public KeyChange Change => Row.Change;

    /// <summary>Whether the update returns the entry's previous value, which can be large.</summary>
    public bool ReturnsOldValue => Has(UpdateTraits.ReturnsOldValue);

    /// <summary>Whether the update changes only the entry's expiration and leaves its value unchanged.</summary>
    public bool ChangesExpiration => Has(SetsTimeToLive | SetsTimeToIdle | RemovesTimeToLive);

    /// <summary>Whether the update applies only to an existing entry, and does nothing if the key is missing.</summary>
    public bool NeedsEntry => ChangesExpiration || Has(Removes);

    /// <summary>Returns whether the update has at least one of <paramref name="traits"/>.</summary>
    public bool Has(UpdateTraits traits) => (Row.Traits & traits) != None;
}
