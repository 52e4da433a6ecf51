using System.Runtime.CompilerServices;
using Pinyon.ReadLeases;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.NearCaching;

/// <summary>The state of one group that each of its <see cref="EntryChangeToken"/> objects reads.</summary>
/// <param name="keys">The group's per-key change counters.</param>
/// <param name="removals">Knows the group's removals by tag or prefix.</param>
/// <param name="hits">Receives each key once per report period while its object is being served.</param>
/// <param name="views">Knows when a slot has changed its owner, and when this node has been paused.</param>
internal sealed class GroupChanges(KeyChangeCounters keys, RemovalFilter removals, L1HitQueue hits, ViewPublisher views)
{
    private readonly PauseDetector _pauses = views.Pauses;

    public KeyChangeCounters Keys { get; } = keys;

    public RemovalFilter Removals { get; } = removals;

    public L1HitQueue Hits { get; } = hits;

    public SlotChangeTable Owners { get; } = views.OwnerChanges;

    /// <summary>
    /// Returns the sum of all counters that <see cref="EntryChangeToken.IsValid"/> depends on. They only rise, and each
    /// rises after its change has become visible. So if a check that began after one reading has succeeded, and a later
    /// reading is equal, only the time or the lease can have ended the token.
    /// </summary>
    /// <param name="counter">The token's <see cref="EntryChangeToken.Counter"/>.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long GetStamp(ushort counter) =>
        Keys.GetCount(counter) + Keys.Slots.Sequence + Owners.Sequence + Removals.ChangeCount + Hits.Period;

    /// <summary>Returns whether a stamp is still current, and a token's lease is still held.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsUnchanged(long stamp, ushort counter, ReadLeaseHandle lease, long now) =>
        stamp == GetStamp(counter) && IsHeld(lease.Lease, now);

    /// <summary>
    /// Returns whether a read lease is still held, and marks it as used. An owner has no lease, and must not have been
    /// paused.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHeld(HeldReadLease? lease, long now)
    {
        lease?.MarkUsed(now);
        return lease?.IsValid(now) ?? !_pauses.MayHavePaused(now);
    }
}

/// <summary>Lets a front end, which knows nothing of the cluster, keep a token's lease for a later check.</summary>
/// <param name="Lease">The read lease from the key's owner, or null if this node is the owner.</param>
internal readonly record struct ReadLeaseHandle(HeldReadLease? Lease);
