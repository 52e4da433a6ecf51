using Pinyon.Scans;

namespace Pinyon.FrontEnds;

/// <summary>Lists a group's keys with the numeric cursors of the Redis protocol.</summary>
/// <remarks>Implemented by <see cref="KeyLister"/>.</remarks>
internal interface IKeyLister
{
    /// <summary>
    /// Returns the next page of keys and the cursor of the page after it. A short page continues with the next member,
    /// so that one call lists a small group completely.
    /// </summary>
    /// <param name="cursor">0 to start, or the cursor from the previous call. The last page has the cursor 0.</param>
    /// <param name="count">The approximate number of entries to examine on each member.</param>
    /// <param name="pattern">The pattern that returned keys must match.</param>
    /// <param name="type">The type that the entries must have, or null for any.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>The keys, the next cursor, and whether the scan has gone back, so that it repeats keys.</returns>
    /// <exception cref="CacheException">No member returned a page in time.</exception>
    Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next, bool RepeatsKeys)> ListAsync(
        ulong cursor, int count, KeyPattern pattern, EntryType? type, CancellationToken cancellationToken);

    /// <summary>Returns a key from a random position of a random member, or null if the group has no keys.</summary>
    /// <exception cref="CacheException">No member returned a page in time.</exception>
    Task<ReadOnlyMemory<byte>?> FindRandomAsync(CancellationToken cancellationToken);
}
