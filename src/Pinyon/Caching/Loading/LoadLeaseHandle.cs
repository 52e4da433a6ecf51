using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Requests;

namespace Pinyon.Loading;

/// <summary>
/// One caller's load lease for one key. The caller describes the lease that it wants, and passes the handle to
/// <see cref="LoadLeaseRequester"/>, which records the owner's grant in it.
/// </summary>
internal sealed class LoadLeaseHandle(CacheKey key)
{
    public CacheKey Key => key;

    /// <summary>
    /// The version of the entry that the caller wants to replace: zero if it found none, or null for any version.
    /// </summary>
    public ulong? ReplacedVersion { get; set; } = 0;

    /// <summary>The duration of the lease, or null if its holder renews it.</summary>
    public TimeSpan? FixedDuration { get; init; }

    /// <summary>Ends the wait for another caller's lease, if the lease has a <see cref="FixedDuration"/>.</summary>
    public CancellationToken StopWaiting { get; init; }

    /// <summary>
    /// The read-through request that needs the value, or null. Any entry that answers the request then makes the lease
    /// unnecessary. Without a <see cref="Batch"/>, acquiring the lease ends at the request's deadline or cancellation.
    /// </summary>
    public RoutedRequest? ReadThrough { get; init; }

    /// <summary>Combines the requests about this lease with those of other keys. Null for a single key.</summary>
    public LoadBatchMember? Batch { get; init; }

    /// <summary>The token to activate if the owner lets the holder keep the stored value in L1, or null.</summary>
    public EntryChangeToken? ChangeToken { get; set; }

    /// <summary>Cancels all requests about the lease when its holder is disposed.</summary>
    public CancellationToken Disposed { get; init; }

    /// <summary>Receives the error of a failed request to renew, use or release the lease.</summary>
    public Action<Exception>? OnError { get; init; }

    /// <summary>
    /// The number that identifies the granted lease, and the version of the loaded entry. With zero, the caller loads
    /// without a lease: nothing is sent to the owner, and the value is not stored.
    /// </summary>
    public ulong Token { get; set; }

    /// <inheritdoc cref="LoadLeaseGrant.HasEntry"/>
    public bool HasEntry { get; set; }

    /// <inheritdoc cref="LoadLeaseGrant.HasPreviousLoadFailed"/>
    public bool HasPreviousLoadFailed { get; set; }
}
