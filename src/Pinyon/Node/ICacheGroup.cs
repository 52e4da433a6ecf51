namespace Pinyon;

/// <summary>
/// The common operations of a cache group, whose values are bytes. Inject it with the group's name as the service key.
/// </summary>
/// <remarks>
/// <see cref="CacheGroup"/> implements this interface, and adds streams, leases, scans and diagnostics. Members that
/// later versions add here will have default implementations.
/// </remarks>
public interface ICacheGroup
{
    /// <summary>The group's name, which is the same on every member.</summary>
    string Name { get; }

    /// <summary>
    /// Gets the entry for <paramref name="key"/>. On a miss in a group with a loader, the key's owner loads the value
    /// once for all concurrent callers.
    /// </summary>
    /// <returns>
    /// The entry, or null if the loader reports that the key does not exist, or if the key is not cached and the group
    /// has no loader.
    /// </returns>
    /// <exception cref="CacheException">The key's owner could not be reached, or the load failed.</exception>
    ValueTask<CacheEntry?> GetAsync(CacheKey key, CancellationToken cancellationToken = default);

    /// <summary>Gets the entry for <paramref name="key"/> if it is cached. Never calls the loader.</summary>
    /// <returns>The entry, or null if the key is not cached.</returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    ValueTask<CacheEntry?> GetIfPresentAsync(CacheKey key, CancellationToken cancellationToken = default);

    /// <summary>
    /// Gets several entries, with one request to each owner, and a second request if the owner must load some keys.
    /// </summary>
    /// <remarks>
    /// The missing keys of one owner are passed to the group's batch loader together, if the group has one. A key that
    /// fails does not affect the other keys; check <see cref="BatchGetResult.Error"/>.
    /// </remarks>
    /// <returns>One result for each element of <paramref name="keys"/>, in the same order.</returns>
    ValueTask<IReadOnlyList<BatchGetResult>> GetManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default);

    /// <summary>Stores <paramref name="value"/> under <paramref name="key"/>, replacing any existing entry.</summary>
    /// <exception cref="CacheException">
    /// The write failed or its outcome is unknown; see <see cref="CacheException.Failure"/>.
    /// </exception>
    ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken = default);

    /// <summary>
    /// Stores <paramref name="value"/> only if <paramref name="condition"/> holds. The key's owner checks the condition
    /// and writes in one atomic step.
    /// </summary>
    /// <remarks>Pass <see cref="WriteCondition.Always"/> to learn the version of a plain write.</remarks>
    /// <returns>Whether the value was stored, and the entry's current version.</returns>
    /// <exception cref="CacheException">
    /// The write failed or its outcome is unknown. A request that was sent but got no reply fails with
    /// <see cref="CacheFailure.OutcomeUnknown"/> and is not retried.
    /// </exception>
    ValueTask<SetResult> TrySetAsync(
        CacheKey key, CacheValue value, WriteCondition condition, CancellationToken cancellationToken = default);

    /// <summary>Stores several values, with one request to each owner. The batch is not atomic.</summary>
    /// <remarks>
    /// The writes of one key take effect in order, and each needs its own round trip. Of consecutive writes without a
    /// condition, only the last value is written.
    /// </remarks>
    /// <returns>One result for each element of <paramref name="writes"/>, in the same order.</returns>
    ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<BatchWrite> writes, CancellationToken cancellationToken = default);

    /// <summary>
    /// Atomically adds <paramref name="delta"/> to a value that holds a 64-bit integer as decimal text, such as
    /// <c>-17</c>.
    /// </summary>
    /// <param name="key">The key of the counter.</param>
    /// <param name="delta">The amount to add, which may be negative.</param>
    /// <param name="initialValue">
    /// The starting number (0 if the bytes are empty), flags, expiration and tags for a new entry. Ignored if the key
    /// already has an entry.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>The new value of the counter.</returns>
    /// <exception cref="CacheException">
    /// The value is not an integer (<see cref="CacheFailure.NotANumber"/>; an empty value, leading zeros, a plus sign
    /// and spaces are not accepted), the sum overflows (<see cref="CacheFailure.Overflow"/>), or the write failed. A
    /// request that was sent but got no reply fails with <see cref="CacheFailure.OutcomeUnknown"/> and is not retried.
    /// </exception>
    ValueTask<long> IncrementAsync(
        CacheKey key,
        long delta = 1,
        CacheValue initialValue = default,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Sets or removes the entry's time to live, its time to idle, or both, if <paramref name="condition"/> holds. The
    /// entry gets a new version, and its idle timer is reset.
    /// </summary>
    /// <returns>
    /// Whether the entry was changed, and its current version. The version is 0 if the key has no entry.
    /// </returns>
    /// <exception cref="ArgumentException">
    /// <paramref name="change"/> changes nothing, or has a duration that is not positive.
    /// </exception>
    /// <exception cref="CacheException">
    /// The update failed or its outcome is unknown (<see cref="CacheFailure.OutcomeUnknown"/>).
    /// </exception>
    /// <example>
    /// <code>
    /// await group.ChangeExpirationAsync("session:7", new ExpirationChange { TimeToIdle = ExpirationChange.Never });
    /// </code>
    /// </example>
    ValueTask<SetResult> ChangeExpirationAsync(
        CacheKey key,
        ExpirationChange change,
        WriteCondition condition = default,
        CancellationToken cancellationToken = default);

    /// <summary>Removes the entry for <paramref name="key"/>.</summary>
    /// <returns>True if an entry was removed; false if the key had no entry.</returns>
    /// <exception cref="CacheException">The removal failed or its outcome is unknown.</exception>
    ValueTask<bool> RemoveAsync(CacheKey key, CancellationToken cancellationToken = default);

    /// <summary>Removes several entries, with one request to each owner. The batch is not atomic.</summary>
    /// <returns>One result for each element of <paramref name="keys"/>, in the same order.</returns>
    ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default);

    /// <summary>Removes all entries that have <paramref name="tag"/>, on every member.</summary>
    /// <remarks>A member that is down does not fail the call. It applies the removal when it reconnects.</remarks>
    /// <exception cref="CacheException">The removal failed on some members, which the message lists.</exception>
    ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default);

    /// <summary>Removes all entries whose keys start with <paramref name="prefix"/>, on every member.</summary>
    /// <remarks>
    /// The time that the call takes does not depend on the number of entries, whose memory is freed in the background.
    /// A member that is down does not fail the call. It applies the removal when it reconnects.
    /// </remarks>
    /// <exception cref="ArgumentException">
    /// <paramref name="prefix"/> is empty or longer than <see cref="CacheGroup.MaxPrefixLength"/> bytes.
    /// </exception>
    /// <exception cref="CacheException">The removal failed on some members, which the message lists.</exception>
    ValueTask RemoveByPrefixAsync(CacheKey prefix, CancellationToken cancellationToken = default);

    /// <summary>Removes all entries of the group, on every member.</summary>
    /// <remarks>A member that is down does not fail the call. It applies the clear when it reconnects.</remarks>
    /// <exception cref="CacheException">The clear failed on some members, which the message lists.</exception>
    ValueTask ClearAsync(CancellationToken cancellationToken = default);
}
