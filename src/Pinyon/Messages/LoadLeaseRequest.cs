namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.AcquireLoadLease"/> for one key.</summary>
internal sealed record LoadLeaseRequest : PeerDetail
{
    /// <summary>
    /// The version of the cached entry that the sender wants to replace, or zero if the sender found no entry. If the
    /// owner has another version, no load is needed.
    /// </summary>
    public ulong ReplacedVersion { get; init; }

    /// <summary>Whether the sender wants to load the key whichever version the owner has.</summary>
    public bool ReplacesAnyVersion { get; init; }

    /// <summary>Whether a negative cache entry answers the sender's read, so that no load is needed.</summary>
    public bool AcceptsNegativeEntry { get; init; }

    /// <summary>Whether the owner replies at once, instead of waiting, if another caller holds the lease.</summary>
    public bool DoesNotWait { get; init; }

    /// <summary>Whether the owner replies "not found", instead of granting the lease, when it is available.</summary>
    public bool OnlyWaits { get; init; }

    /// <summary>The duration of the lease in milliseconds, or zero if the sender renews the lease.</summary>
    public long FixedDuration { get; init; }
}
