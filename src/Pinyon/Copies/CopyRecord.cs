using System.Runtime.InteropServices;
using Pinyon.Entries;

namespace Pinyon.Copies;

/// <summary>The owner's record of which members have one key in their near caches.</summary>
/// <param name="Holders">
/// A bit mask of the lease holders that have the entry. It is valid until <see cref="Until"/>.
/// </param>
/// <param name="Until">
/// The time by which all those near-cache entries have expired, so that the record can be removed.
/// </param>
/// <param name="Balance">
/// The reads seen by the owner minus the cost of writes. Near caching is granted only while the balance is positive.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CopyRecord(ulong Holders, long Until, int Balance)
{
    /// <summary>
    /// The time for which the owner retains a record after the near-cache entry has expired, in milliseconds. A lease
    /// holder that requests the key again within this time is granted the entry again, even though its near-cache hits
    /// did not count toward the key's read rate.
    /// </summary>
    public const long Linger = 1000;

    public ulong HoldersAt(long now) => now < Until ? Holders : 0;

    /// <summary>
    /// Returns the record after a read or a write: with new holders and balance, and retained for at least
    /// <see cref="Linger"/> from now.
    /// </summary>
    public CopyRecord Touched(ulong holders, int balance, long now) =>
        new(holders, Math.Max(Until, now + Linger), balance);

    public CopyRecord Granted(ulong holder, long now) =>
        new(Holders | holder, now + EntryTimes.CopyLife + Linger, Balance);
}
