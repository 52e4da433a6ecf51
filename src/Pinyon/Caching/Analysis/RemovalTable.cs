using System.Runtime.InteropServices;
using Pinyon.Store.Pages;

namespace Pinyon.Analysis;

/// <summary>Remembers why and when keys were last removed, in eight bytes per key.</summary>
/// <remarks>
/// A key's hash selects a bucket of one cache line, whose records are ordered from the most to the least recently used.
/// A record has 29 bits of the hash, 3 bits for the cause, and 32 bits for the time. There is no lock: threads that
/// change one bucket at the same moment can lose a record, which turns one answer into "no record".
/// </remarks>
/// <param name="bytes">The size of the table. Its pages use physical memory only when they are written.</param>
internal sealed class RemovalTable(long bytes)
{
    private const int BucketLength = 8;
    private const int BucketBytes = BucketLength * sizeof(ulong);
    private const int CauseShift = 32;
    private const int CauseMask = 7;
    private const int FingerprintShift = 35;
    private const int DropsPerUpdate = 16;

    private readonly NativeWords _records = new(Math.Max(bytes / BucketBytes, 1) * BucketLength);
    private double _droppedAt;

    /// <summary>The average time of the records that were dropped last, or 0 if no record was dropped.</summary>
    public uint CompleteSince => (uint)_droppedAt;

    /// <summary>Records a removal, and forgets the key's previous one or else the bucket's last record.</summary>
    public void Add(ulong hash, Removal removal)
    {
        long first = GetBucket(hash);
        ulong moving = (hash << FingerprintShift) | ((ulong)removal.Cause << CauseShift) | removal.Time;
        for (long i = first; i < first + BucketLength; i++)
        {
            ulong replaced = _records[i];
            _records[i] = moving;
            if (replaced == 0 || Matches(replaced, hash)) return;
            moving = replaced;
        }

        // Only some drops update the moving average, because all threads share its cache line.
        if (hash % DropsPerUpdate == 0) _droppedAt += ((uint)moving - _droppedAt) / BucketLength;
    }

    public Removal? Find(ulong hash)
    {
        long first = GetBucket(hash);
        for (long i = first; i < first + BucketLength; i++)
        {
            ulong record = _records[i];
            if (record != 0 && Matches(record, hash))
            {
                return new Removal((MissCause)((record >> CauseShift) & CauseMask), (uint)record);
            }
        }

        return null;
    }

    private static bool Matches(ulong record, ulong hash) =>
        (record ^ (hash << FingerprintShift)) >> FingerprintShift == 0;

    private long GetBucket(ulong hash) =>
        (long)Math.BigMul(hash, (ulong)(_records.Length / BucketLength), out _) * BucketLength;
}

/// <summary>The last removal of a key. The default value means that there is no record.</summary>
/// <param name="Cause">Why the key was removed.</param>
/// <param name="Time">When the key was removed, as a <see cref="KeyHistory.Now"/>, or 0 if that is unknown.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Removal(MissCause Cause, uint Time);
