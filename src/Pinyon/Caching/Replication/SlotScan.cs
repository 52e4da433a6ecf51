using Pinyon.Diagnostics;
using Pinyon.Placement;

namespace Pinyon.Replication;

/// <summary>The transfer of all entries of some slots to one member, which all groups take part in.</summary>
/// <param name="member">The name of the receiving member.</param>
/// <param name="slots">The slots whose entries are sent.</param>
/// <param name="time">The time provider for the throttle.</param>
/// <param name="cancellationToken">Stops the scan.</param>
internal sealed class SlotScan(string member, SlotSet slots, TimeProvider time, CancellationToken cancellationToken)
{
    /// <summary>The throttled rate, which allows 15,000 small entries per second, or 28 MB of 10 KB entries.</summary>
    private const long ThrottledBytesPerSecond = 32 << 20;

    private long _entries;
    private long _bytes;

    public string Member => member;

    public SlotSet Slots => slots;

    public CancellationToken CancellationToken => cancellationToken;

    /// <summary>
    /// The slots in which the member has an outdated copy of the groups with replicas, which it must drop first.
    /// </summary>
    public SlotSet OutdatedAtMember { get; init; } = SlotSet.Empty;

    /// <summary>
    /// The slots in which this node has an outdated copy of the groups with replicas, and so sends only the changes
    /// that it has made during the outage.
    /// </summary>
    public SlotSet OutdatedHere { get; set; } = SlotSet.Empty;

    /// <summary>Returns whether the scan must currently keep to the rate for a joining member.</summary>
    public Func<bool> IsThrottled { get; init; } = static () => false;

    /// <summary>Limits the rate of all groups together while <see cref="IsThrottled"/> returns true.</summary>
    public ByteRateLimiter Throttle { get; } = new(ThrottledBytesPerSecond, time);

    /// <summary>The counters to which a migration adds its entries, or null if the scan is a resync.</summary>
    public NodeCounters? MigrationCounters { get; init; }

    /// <summary>The number of entries that the member has accepted so far.</summary>
    public long Entries => Interlocked.Read(ref _entries);

    /// <summary>The total size of the keys and values of <see cref="Entries"/>, in bytes.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>Counts a batch that the member has accepted.</summary>
    public void CountSent(ReplicaWrite[] writes)
    {
        int entries = 0;
        int bytes = 0;
        foreach (ref readonly ReplicaWrite write in writes.AsSpan())
        {
            if (!write.IsCounted) continue;
            entries++;
            bytes += write.Bytes;
        }

        Interlocked.Add(ref _entries, entries);
        Interlocked.Add(ref _bytes, bytes);
        MigrationCounters?.EntriesMigrated.Add(entries);
        MigrationCounters?.BytesMigrated.Add(bytes);
    }
}
