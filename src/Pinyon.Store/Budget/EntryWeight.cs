using System.Runtime.InteropServices;

namespace Pinyon.Store.Budget;

/// <summary>
/// The amounts that an entry, a tombstone or an uncommitted entry adds to its shard's memory usage and to the eviction
/// policy's total charge.
/// </summary>
/// <param name="Bytes">The memory that counts toward the shard's budget, in bytes.</param>
/// <param name="PolicyCharge">
/// The charge against the eviction policy's capacity, in the policy's unit (bytes or entries). It is 0 for tombstones
/// and uncommitted entries, which the policy does not track.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryWeight(long Bytes, long PolicyCharge)
{
    public static EntryWeight operator -(EntryWeight left, EntryWeight right) =>
        new(left.Bytes - right.Bytes, left.PolicyCharge - right.PolicyCharge);
}
