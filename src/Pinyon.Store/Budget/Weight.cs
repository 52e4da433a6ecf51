using System.Runtime.InteropServices;

namespace Pinyon.Store.Budget;

/// <summary>
/// The amounts that an entry, a tombstone or an uncommitted entry adds to its shard's memory usage and to the eviction
/// policy's total charge.
/// </summary>
/// <param name="Bytes">The memory that counts toward the shard's budget, in bytes.</param>
/// <param name="Charged">
/// The charge against the eviction policy's capacity, in the policy's unit (bytes or entries). It is 0 for tombstones
/// and uncommitted entries, which the policy does not track.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Weight(long Bytes, long Charged)
{
    public static Weight operator -(Weight left, Weight right) =>
        new(left.Bytes - right.Bytes, left.Charged - right.Charged);
}
