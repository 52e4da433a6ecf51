namespace Pinyon.Messages;

/// <summary>One row of the table in <see cref="PeerOperations"/>, which defines an operation between members.</summary>
/// <param name="operation">The operation.</param>
/// <param name="traits">How the operation is routed and sent.</param>
/// <param name="statuses">
/// The statuses that the receiver may return for an item. Every operation may also return
/// <see cref="PeerStatus.NoSuchGroup"/>, and one for the key's owner may return <see cref="PeerStatus.Moved"/>,
/// <see cref="PeerStatus.TryAgain"/> and <see cref="PeerStatus.Locked"/>.
/// </param>
internal sealed class OperationDefinition(PeerOperation operation, OperationTraits traits, PeerStatus[] statuses)
{
    /// <summary>The maximum number of keys in one request. That many items decode to about 10 MB of objects.</summary>
    public const int MaxRequestKeys = 100_000;

    private readonly ulong _statusMask = MaskOf([.. statuses, PeerStatus.NoSuchGroup]);

    public PeerOperation Operation => operation;

    /// <summary>The statuses that mean that a write of the item's key took effect.</summary>
    public PeerStatus[] AppliedStatuses { get; init; } = [];

    /// <summary>The type of the <see cref="PeerDetail"/> of the operation's items, or null for none.</summary>
    public Type? Detail { get; init; }

    /// <summary>The types of detail that an item may have instead of <see cref="Detail"/>.</summary>
    public Type[] OptionalDetails { get; init; } = [];

    public int MinItems { get; init; } = 1;

    public int MaxItems { get; init; } = MaxRequestKeys;

    public int MinKeyLength { get; init; }

    public int MaxKeyLength { get; init; } = CacheKey.MaxLength;

    public bool Has(OperationTraits trait) => (traits & trait) != OperationTraits.None;

    /// <summary>Returns whether an item of the operation may have <paramref name="detail"/>.</summary>
    public bool Allows(PeerDetail? detail)
    {
        Type? type = detail?.GetType();
        foreach (Type optional in OptionalDetails)
        {
            if (ReferenceEquals(optional, type)) return true;
        }

        return ReferenceEquals(Detail, type);
    }

    public bool CanReturn(PeerStatus status) =>
        (_statusMask & (1UL << (int)status)) != 0
        || (status is PeerStatus.Moved or PeerStatus.TryAgain or PeerStatus.Locked && Has(OperationTraits.ForOwner));

    private static ulong MaskOf(PeerStatus[] statuses) =>
        statuses.Aggregate(0UL, static (mask, status) => mask | (1UL << (int)status));
}
