using Pinyon.AspNetCore.L1;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Typed;

/// <summary>
/// The L1 entry of an object that only this instance has. It is no hit without a valid token, but it stays, because
/// the owner's entry may turn out to be unchanged.
/// </summary>
internal sealed class LocalObjectEntry<T>(LocalObject<T> held, EntryChangeToken? token = null, long expiresAt = 0)
    : L1Entry<T>(token, held.Value with { Size = held.Size }, expiresAt)
{
    public LocalObject<T> Object => held;

    public override bool IsCurrent(long nodeTime, long now) => base.IsCurrent(nodeTime, now) && !held.IsRemoved;

    public override bool IsObsolete(long now) =>
        now >= Math.Max(held.RetainedUntil, ExpiresAt) || held.IsRemoved || ChangeToken?.CheckRemovals() is false;
}

/// <summary>An object that its JSON does not restore. Its times are on the clock by which entries expire.</summary>
/// <param name="Value">The object's snapshot.</param>
/// <param name="RetainedUntil">The time from which no entry is expected to need the object.</param>
internal sealed record LocalObject<T>(L1Value<T> Value, long RetainedUntil)
{
    /// <summary>The memory of this record with its texts and its token.</summary>
    private const int OverheadBytes = 600;

    public long Size => Value.Size + OverheadBytes + (Removals?.Tags.Length ?? 0);

    /// <summary>The content type of the entry for which the object stands.</summary>
    public string? LoadId { get; init; }

    /// <summary>The object's own expiration, if it stems from a later load than the entry.</summary>
    public long ExpiresAt { get; init; } = long.MaxValue;

    /// <summary>The <see cref="LoadResult.Validator"/> of that later load, or null.</summary>
    public string? Validator { get; init; }

    /// <summary>
    /// Has the version and the tags of that later load, or is null. They can differ from the entry's, because a result
    /// has the tags of all keys in its call. A connected node hears of all removals, so this token needs no grant.
    /// </summary>
    public EntryChangeToken? Removals { get; init; }

    /// <summary>The node's count of outages before that later load. A removal during one may stay unknown.</summary>
    public long? OpenCount { get; init; }

    public bool IsRemoved => Removals?.CheckRemovals() is false;
}
