using System.Runtime.InteropServices;
using Pinyon.Store;

namespace Pinyon;

/// <summary>A condition on a key's current entry that must hold for a conditional write to be applied.</summary>
/// <remarks>
/// While the key's owner is down, a fallback node checks the condition against its own entry. That entry can be old,
/// and is missing in a group without replicas, so <see cref="IfAbsent"/> can succeed for a key that the owner has.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct WriteCondition
{
    private WriteCondition(Condition when, ulong expectedVersion = 0)
    {
        When = when;
        ExpectedVersion = expectedVersion;
    }

    /// <summary>Writes regardless of the key's entry. This is the default value.</summary>
    public static WriteCondition Always => default;

    /// <summary>Writes only if the key has no entry. A cached "not found" result counts as no entry.</summary>
    public static WriteCondition IfAbsent { get; } = new(Condition.IfAbsent);

    /// <summary>Writes only if the key has an entry.</summary>
    public static WriteCondition IfPresent { get; } = new(Condition.IfPresent);

    internal Condition When { get; }

    internal ulong ExpectedVersion { get; }

    /// <summary>The token of the load lease that the write requires, or null.</summary>
    internal LoadLeaseToken? Lease { get; private init; }

    /// <summary>
    /// Returns a condition that holds only if the entry's <see cref="CacheEntry.Version"/> equals
    /// <paramref name="version"/> (compare-and-set). After the origin has confirmed a loaded value, the version with
    /// which that value was first loaded matches too.
    /// </summary>
    public static WriteCondition IfVersion(ulong version) => new(Condition.IfVersion, version);

    /// <summary>
    /// Returns a condition that holds only while a lease from <see cref="CacheGroup.GetOrLeaseAsync"/> is valid. The
    /// write ends the lease. Only <see cref="CacheGroup.TrySetAsync"/> supports this condition; in any other operation
    /// it never holds.
    /// </summary>
    /// <remarks>
    /// A lease becomes invalid when the key is written or removed, including by a clear, by a prefix or by a tag of the
    /// new value. It also becomes invalid when the key gets another owner. An expired lease stays valid for ten more
    /// seconds, unless another caller requests it.
    /// </remarks>
    public static WriteCondition IfLeased(LoadLeaseToken lease) => IfVersion(0) with { Lease = lease };
}
