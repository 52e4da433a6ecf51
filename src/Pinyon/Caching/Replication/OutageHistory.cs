using Pinyon.Entries;

namespace Pinyon.Replication;

/// <summary>
/// Records from which time this node and another member may have missed each other's removals, so that neither brings
/// removed entries back (data resurrection). This class is thread-safe.
/// </summary>
/// <param name="streams">The replication streams. Each enumeration reflects the streams at that time.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class OutageHistory(IEnumerable<ReplicationStream> streams, NodeContext node)
{
    // A removal normally reaches a member as a queued key or as a tombstone. But streams overflow, and tombstones
    // expire or are dropped early. The store then remembers only the highest version of the forgotten removals in each
    // slot: its tombstone watermark. If that version is from the time of an outage, any older entry of the other side
    // may be one of the removed keys, so it is dropped:
    //
    // * The owner rejects such an entry when the other member sends it (ReplicationReceiver).
    // * Before a scan, the sender tells the other member to drop such entries (SlotScanner).

    /// <summary>The maximum number of recorded outages. When it is reached, the oldest outage is discarded.</summary>
    public const int MaxOutages = 1_024;

    /// <summary>How long other members may have served a member's slots before this node detects the outage.</summary>
    private static readonly TimeSpan MaxDetectionDelay = TimeSpan.FromSeconds(30);

    /// <summary>How long a write usually waits for an unreachable replica before its key is queued.</summary>
    private static readonly TimeSpan QueuingDelay = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, Outage> _outages = new(StringComparer.Ordinal);

    /// <summary>The number of recorded outages.</summary>
    public int Count
    {
        get
        {
            using (_lock.Enter()) return _outages.Count;
        }
    }

    /// <summary>
    /// Returns the members that became unreachable within the tombstone lifetime without leaving gracefully, and have
    /// not returned. They need not be in the member list any more.
    /// </summary>
    public string[] FindLostMembers()
    {
        long since = node.Time.Now - ExpirationPolicy.TombstoneLifetime;
        using (_lock.Enter()) return [.. _outages.Where(each => IsLost(each.Value)).Select(each => each.Key)];

        bool IsLost(Outage outage) => outage.EndedAt is null && outage.LostAt > since;
    }

    /// <summary>Returns the address that a member had when its outage began, or null if it is unknown.</summary>
    public HostPort? FindAddress(string member) => Find(member)?.Address;

    /// <summary>Returns whether a member has left gracefully, and has not joined again.</summary>
    public bool HasLeft(string member) => Find(member) is { EndedAt: null, LostAt: null };

    /// <summary>Records that a member's process is missing writes from now on.</summary>
    /// <param name="member">The member's name.</param>
    /// <param name="runId">The run ID of the member's process.</param>
    /// <param name="isLost">Whether the process has become unreachable without completing a graceful leave.</param>
    /// <param name="address">The address of the process, or null to keep the recorded one.</param>
    public void Begin(string member, ulong runId, bool isLost, HostPort? address = null)
    {
        ulong start = HybridClock.Subtract(node.Clock.Now, MaxDetectionDelay);
        ulong unsentSince = GetUnsentSince(member);
        using (_lock.Enter())
        {
            Outage known = FindLocked(member) ?? new Outage();
            ulong missedSince = known.RunId == runId ? Earliest(known.MissedSince, start) : start;
            long? lostAt = known.EndedAt is null ? known.LostAt : null;
            ulong divergedSince = isLost ? node.Clock.Now : unsentSince;
            if (isLost) lostAt ??= node.Time.Now;
            SetLocked(member, new Outage(runId, missedSince, Earliest(known.Start, start))
            {
                Address = address ?? known.Address,
                LostAt = lostAt,
                UnsentSince = unsentSince,
                DivergedSince = Earliest(known.DivergedSince, divergedSince),
            });
        }
    }

    /// <summary>
    /// Records that a member is reachable, and when it says that its outage began (0 if it had none).
    /// </summary>
    public void End(string member, ulong runId, ulong reportedStart)
    {
        using (_lock.Enter())
        {
            Outage? known = FindLocked(member);
            if (known is null && reportedStart == 0) return;
            known ??= new Outage();
            SetLocked(member, known with
            {
                MissedSince = known.RunId == runId ? known.MissedSince : 0,
                ReportedStart = reportedStart,
                EndedAt = known.EndedAt ?? node.Time.Now,
            });
        }
    }

    /// <summary>
    /// Records that a member has received every removal that it missed, so that no later scan makes it drop entries.
    /// </summary>
    /// <param name="member">The member's name.</param>
    /// <param name="hasAllRemovals">
    /// Returns whether the member has received those removals. If it returns false, nothing is recorded. It is called
    /// without the lock, and only if the member has returned from an outage and has not caught up yet.
    /// </param>
    public void CatchUpIf(string member, Func<bool> hasAllRemovals)
    {
        if (Find(member) is not { MissedSince: not 0, EndedAt: not null } outage || !hasAllRemovals()) return;
        using (_lock.Enter())
        {
            // The record has changed if another outage began during the check.
            if (FindLocked(member) == outage) SetLocked(member, outage with { MissedSince = 0 });
        }
    }

    /// <summary>Records that this node has sent or queued all of its own writes that a member has missed.</summary>
    public void MarkSent(string member)
    {
        using (_lock.Enter())
        {
            if (FindLocked(member) is not { UnsentSince: not 0, EndedAt: not null } outage) return;
            SetLocked(member, outage with { UnsentSince = 0, DivergedSince = 0 });
        }
    }

    /// <summary>Returns when this node lost contact with a member, or 0 if there was no recent outage.</summary>
    public ulong GetOwnStart(string member) => Find(member)?.Start ?? 0;

    /// <summary>Returns the clock value at which this node last found a member unreachable, or 0.</summary>
    public ulong GetLossTime(string member) => Find(member)?.LostAt is { } lostAt
        ? HybridClock.Subtract(node.Clock.Now, TimeSpan.FromMilliseconds(node.Time.Now - lostAt))
        : 0;

    /// <summary>
    /// Returns the period in which either node had no contact with the other, or null if there is none.
    /// </summary>
    public (ulong Start, ulong End)? FindPeriod(string member)
    {
        if (Find(member) is not { } outage) return null;
        ulong start = Earliest(outage.Start, outage.ReportedStart);
        var sinceEnd = TimeSpan.FromMilliseconds(outage.EndedAt is { } end ? node.Time.Now - end : 0);
        return start == 0 ? null : (start, HybridClock.Subtract(node.Clock.Now, sinceEnd));
    }

    /// <summary>Returns since when a member's current process may have missed this node's removals, or 0.</summary>
    public ulong GetMissedSince(string member) => Find(member)?.MissedSince ?? 0;

    /// <summary>
    /// Returns the version from which this node's own writes may not have reached the side of a member. Older entries
    /// were replicated before the outage.
    /// </summary>
    public ulong GetUnsentSince(string member)
    {
        ulong recorded = Find(member)?.UnsentSince ?? 0;
        ulong inFlight = HybridClock.Subtract(node.Clock.Now, QueuingDelay);
        return streams.Select(stream => stream.UnsentSince).Append(recorded).Aggregate(inFlight, Earliest);
    }

    /// <summary>
    /// Returns the version from which this node has knowingly written without a member, or has lost the member's queued
    /// keys. Earlier unsent writes were in flight when the outage began.
    /// </summary>
    public ulong GetDivergedSince(string member) => Find(member) is { DivergedSince: not 0 } outage
        ? outage.DivergedSince
        : ulong.MaxValue;

    private static ulong Earliest(ulong one, ulong other) =>
        one == 0 || other == 0 ? Math.Max(one, other) : Math.Min(one, other);

    private Outage? Find(string member)
    {
        using (_lock.Enter()) return FindLocked(member);
    }

    // An outage stays relevant for the tombstone lifetime after its end, which leaves time to exchange all entries.
    private Outage? FindLocked(string member)
    {
        if (!_outages.TryGetValue(member, out Outage? outage)) return null;
        if (outage.EndedAt is not { } end || node.Time.Now - end < ExpirationPolicy.TombstoneLifetime) return outage;
        _outages.Remove(member);
        return null;
    }

    private void SetLocked(string member, Outage outage)
    {
        _outages[member] = outage;
        if (_outages.Count > MaxOutages) _outages.Remove(_outages.MinBy(each => each.Value.Start).Key);
    }

    /// <summary>The clock values at which an outage began. Each is 0 if it does not apply.</summary>
    /// <param name="RunId">The process that became unreachable.</param>
    /// <param name="MissedSince">
    /// The start for that process, until it has caught up. A restarted member has no entries to drop.
    /// </param>
    /// <param name="Start">The start for any process with the member's name.</param>
    private sealed record Outage(ulong RunId = 0, ulong MissedSince = 0, ulong Start = 0)
    {
        public HostPort? Address { get; init; }

        public ulong ReportedStart { get; init; }

        /// <summary>The result of <see cref="GetUnsentSince"/> when the outage was detected.</summary>
        public ulong UnsentSince { get; init; }

        /// <summary>The result of <see cref="GetDivergedSince"/>.</summary>
        public ulong DivergedSince { get; init; }

        /// <summary>The monotonic time at which the member became unreachable unexpectedly, or null.</summary>
        public long? LostAt { get; init; }

        /// <summary>The monotonic time at which the member became reachable again, or null.</summary>
        public long? EndedAt { get; init; }
    }
}
