namespace Pinyon.Monitoring;

/// <summary>
/// Diagnostic information about a key: the members responsible for it in this node's view, and the state of its entry
/// at the owner.
/// </summary>
public sealed record KeyExplanation
{
    internal KeyExplanation()
    {
    }

    /// <summary>The key's hash slot, from 0 to 16383.</summary>
    public required int Slot { get; init; }

    /// <summary>
    /// The member that serves the key's slot now. While the assigned owner is unreachable, that is its fallback node.
    /// </summary>
    public required Member Owner { get; init; }

    /// <summary>
    /// The first two other reachable members in the slot's preference list, which take over in this order if the owner
    /// fails. The list is shorter if fewer members are reachable.
    /// </summary>
    public required IReadOnlyList<Member> FallbackNodes { get; init; }

    /// <summary>
    /// The members that store replicas of the entry: the first <see cref="GroupOptions.ReplicaCount"/> other reachable
    /// members in the slot's preference list. A member that has just replaced a replica may not have the entry yet.
    /// </summary>
    public required IReadOnlyList<Member> Replicas { get; init; }

    /// <summary>Whether the key is cached at its owner. The loader is not called to find out.</summary>
    public bool IsFound { get; init; }

    /// <summary>
    /// Whether the owner keeps an expired value that reads can still get, for example because of
    /// <see cref="GroupOptions.StaleIfError"/>. <see cref="IsFound"/> is then false, and <see cref="Type"/>,
    /// <see cref="Length"/> and <see cref="Tags"/> describe that value.
    /// </summary>
    public bool IsStale { get; init; }

    /// <summary>Whether reads get the value of <see cref="IsStale"/> now, without first waiting for a load.</summary>
    public bool IsServedStale { get; init; }

    /// <summary>Whether the owner has cached that the origin has no value for the key.</summary>
    public bool IsCachedAsNotFound { get; init; }

    /// <summary>Why the key has no entry. Null if it has one, or is cached as not found.</summary>
    public MissCause? MissCause { get; init; }

    /// <summary>
    /// Roughly how long ago the entry was removed. If there is no record, this is how far back the owner knows that
    /// the key was missing. Null if <see cref="MissCause"/> is null.
    /// </summary>
    public TimeSpan? MissingFor { get; init; }

    /// <summary>
    /// The entry's data type: <c>string</c> for plain bytes, <c>file</c> for a server's value in slices, or
    /// <c>hash</c>, <c>set</c>, <c>zset</c> or <c>list</c>.
    /// Null if there is no entry.
    /// </summary>
    public string? Type { get; init; }

    /// <summary>The size of the stored value in bytes, or null if there is no entry.</summary>
    public long? Length { get; init; }

    /// <summary>The entry's tags. An entry with more than 16 tags has only their hashes, which are omitted.</summary>
    public IReadOnlyList<string> Tags { get; init; } = [];

    /// <summary>The entry's version, or 0 if the key has no entry.</summary>
    public ulong Version { get; init; }

    /// <summary>
    /// The time since the entry was written, derived from the timestamp in its version, or null if the key has no
    /// entry.
    /// </summary>
    public TimeSpan? Age { get; init; }

    /// <summary>The entry's remaining time to live, or null if the entry does not expire or does not exist.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// Whether the key is hot, so that all nodes may copy it. It is if its owner or this node's near cache serves
    /// <see cref="GroupOptions.NearCacheMinReadsPerSecond"/> reads per second, or if it was written with
    /// <see cref="CacheValue.IsHot"/>.
    /// </summary>
    public bool IsHot { get; init; }

    /// <summary>The sorted names of the members that may currently have the entry in their near caches.</summary>
    public IReadOnlyList<string> LeaseHolders { get; init; } = [];
}
