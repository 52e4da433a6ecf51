using Pinyon.Store;
using static Pinyon.Messages.PeerStatus;

namespace Pinyon.Messages;

/// <summary>
/// Lookup tables that give the traits of each <see cref="PeerOperation"/> and the result statuses that are valid for
/// it.
/// </summary>
internal static class PeerOperations
{
    private static readonly Traits[] TraitsByOperation = BuildTraitTable(
        (PeerOperation.Get, Traits.Reads | Traits.ForOwner | Traits.HasLargeReplies),
        (PeerOperation.Load, Traits.Reads | Traits.ForOwner | Traits.HasLargeReplies | Traits.WaitsForLoads),
        (PeerOperation.AcquireLoadLease, Traits.ForOwner | Traits.WaitsForLoads),
        (PeerOperation.RenewLoadLease, Traits.ForOwner | Traits.Urgent),
        (PeerOperation.ReleaseLoadLease, Traits.ForOwner | Traits.Urgent),
        (PeerOperation.SetWithLoadLease, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Set, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Delete, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Clear, Traits.Writes | Traits.Broadcast),
        (PeerOperation.RemoveTag, Traits.Writes | Traits.Broadcast),
        (PeerOperation.RemovePrefix, Traits.Writes | Traits.Broadcast),
        (PeerOperation.Explain, Traits.ForOwner),
        (PeerOperation.Invalidate, Traits.Urgent),
        (PeerOperation.Replicate, Traits.Writes | Traits.Urgent),
        (PeerOperation.ReportReads, Traits.Urgent),
        (PeerOperation.RenewReadLease, Traits.Urgent),
        (PeerOperation.Update, Traits.Writes | Traits.ForOwner | Traits.HasLargeReplies),
        (PeerOperation.Touch, Traits.Reads | Traits.ForOwner),
        (PeerOperation.Scan, Traits.HasLargeReplies),
        (PeerOperation.GetReport, Traits.HasLargeReplies),
        (PeerOperation.ImportSlots, Traits.Urgent),
        (PeerOperation.MigrateSlots, Traits.Urgent),
        (PeerOperation.Publish, Traits.Broadcast));

    // For each operation, a bit mask of the statuses that the receiver may return for an item.
    private static readonly int[] ValidStatuses = BuildStatusTable(
        (PeerOperation.Get, MaskOf(Found, Unchanged, NotFound, NotSent, Busy)),
        (PeerOperation.Load, MaskOf(Found, NotFound, LoadFailed, NotSent, Busy, TimedOut)),
        (PeerOperation.AcquireLoadLease, MaskOf(LoadLeaseGranted, Found, NotFound, Busy)),
        (PeerOperation.RenewLoadLease, MaskOf(LoadLeaseGranted, Found, NotFound)),
        (PeerOperation.ReleaseLoadLease, MaskOf(Found, NotFound)),
        (PeerOperation.SetWithLoadLease,
            MaskOf(Stored, NotFound, TooLarge, OutOfMemory, DeadlineExceeded, Busy, RejectedByFallback)),
        (PeerOperation.Set,
            MaskOf(Stored, ConditionFailed, TooLarge, OutOfMemory, DeadlineExceeded, Busy, RejectedByFallback)),
        (PeerOperation.Delete, MaskOf(Found, NotFound, ConditionFailed, DeadlineExceeded, RejectedByFallback)),
        (PeerOperation.Clear, MaskOf(Stored, DeadlineExceeded, Busy)),
        (PeerOperation.RemoveTag, MaskOf(Stored, DeadlineExceeded, Busy)),
        (PeerOperation.RemovePrefix, MaskOf(Stored, DeadlineExceeded, Busy)),
        (PeerOperation.Explain, MaskOf(Found, NotFound, NotSent, Busy)),
        (PeerOperation.Invalidate, MaskOf(Found)),
        (PeerOperation.Replicate,
            MaskOf(Stored, ConditionFailed, TooLarge, OutOfMemory, DeadlineExceeded, Busy, Moved)),
        (PeerOperation.ReportReads, MaskOf(Found, NotFound)),
        (PeerOperation.RenewReadLease, 0),
        (PeerOperation.Update, MaskOf(
            Found, NotFound, Stored, ConditionFailed, NotANumber, Overflow, TooLarge, DeadlineExceeded, Busy,
            RejectedByFallback, WrongType, OutOfMemory)),
        (PeerOperation.Touch, MaskOf(Found, NotFound)),
        (PeerOperation.Scan, MaskOf(Found, Busy)),
        (PeerOperation.GetReport, MaskOf(Found, TooLarge, Busy)),
        (PeerOperation.ImportSlots, MaskOf(Found)),
        (PeerOperation.MigrateSlots, MaskOf(Found, NotFound)),
        (PeerOperation.Publish, MaskOf(Found, NotFound, TooLarge, Busy)));

    /// <inheritdoc cref="Traits.Reads"/>
    public static bool IsRead(this PeerOperation operation) => operation.HasTrait(Traits.Reads);

    /// <inheritdoc cref="Traits.Writes"/>
    public static bool IsWrite(this PeerOperation operation) => operation.HasTrait(Traits.Writes);

    /// <summary>Returns whether the sender may store the operation's results in its near cache.</summary>
    public static bool IsNearCacheable(this PeerOperation operation) =>
        operation is PeerOperation.Get or PeerOperation.Load;

    /// <inheritdoc cref="Traits.ForOwner"/>
    public static bool IsForOwner(this PeerOperation operation) => operation.HasTrait(Traits.ForOwner);

    /// <inheritdoc cref="Traits.Broadcast"/>
    public static bool IsBroadcast(this PeerOperation operation) => operation.HasTrait(Traits.Broadcast);

    /// <inheritdoc cref="Traits.HasLargeReplies"/>
    public static bool HasLargeReplies(this PeerOperation operation) => operation.HasTrait(Traits.HasLargeReplies);

    /// <inheritdoc cref="Traits.Urgent"/>
    public static bool IsUrgent(this PeerOperation operation) => operation.HasTrait(Traits.Urgent);

    /// <inheritdoc cref="Traits.WaitsForLoads"/>
    public static bool WaitsForLoads(this PeerOperation operation) => operation.HasTrait(Traits.WaitsForLoads);

    /// <summary>Returns whether the operation reads or changes the receiver's storage of the request's group.</summary>
    public static bool NeedsStorage(this PeerOperation operation) =>
        operation.IsForOwner() || operation.IsWrite() || operation is PeerOperation.Scan;

    /// <summary>Returns whether the operation acquires, renews or releases a load lease.</summary>
    public static bool IsLoadLeaseOperation(this PeerOperation operation) =>
        operation is PeerOperation.AcquireLoadLease or PeerOperation.RenewLoadLease or PeerOperation.ReleaseLoadLease;

    /// <summary>
    /// Returns whether the outcome of a write depends on the existing entry, as it does for updates and conditional
    /// writes.
    /// </summary>
    public static bool DependsOnEntry(this PeerOperation operation, in PeerItem item) =>
        operation is PeerOperation.Update || (item.When is not Condition.Always && operation.IsWrite());

    /// <summary>
    /// Returns whether <paramref name="status"/> means that a write took effect: the key was stored, updated or
    /// deleted. A delete of a missing key also counts.
    /// </summary>
    public static bool IsApplied(this PeerOperation operation, PeerStatus status) => operation switch
    {
        PeerOperation.Set or PeerOperation.Replicate => status is PeerStatus.Stored,
        PeerOperation.Delete => status is PeerStatus.Found or PeerStatus.NotFound,
        PeerOperation.Update => status is PeerStatus.Found or PeerStatus.Stored,
        _ => false,
    };

    /// <summary>
    /// Returns whether <paramref name="status"/> is a valid result for this operation and item. Callers do not trust a
    /// reply with any other status.
    /// </summary>
    public static bool IsValidResult(this PeerOperation operation, in PeerItem item, PeerStatus status) => status switch
    {
        ConditionFailed => operation.CanReturn(status) && HasCondition(operation, item),
        NotFound => operation.CanReturn(status) && item.Update is null or { NeedsEntry: true },
        Stored => operation.CanReturn(status) && item.Update is null or { NeedsEntry: false },
        Unchanged => operation.CanReturn(status) && item.ExpectedVersion != 0,
        _ => operation.CanReturn(status),
    };

    private static bool CanReturn(this PeerOperation operation, PeerStatus status) =>
        (ValidStatuses[(int)operation] & (1 << (int)status)) != 0;

    // Returns whether the write is conditional. Replicate always is, because it applies only if its version is higher
    // than the replica's. Persist is too, because it applies only if the entry has a time to live.
    private static bool HasCondition(PeerOperation operation, in PeerItem item) => operation is PeerOperation.Replicate
        || item.When is not Condition.Always || item.Update is { Kind: PeerUpdateKind.Persist };

    private static int[] BuildStatusTable(params (PeerOperation Operation, int ValidStatuses)[] rows)
    {
        var table = new int[Enum.GetValues<PeerOperation>().Length];
        foreach ((PeerOperation operation, int statuses) in rows)
        {
            // Add the statuses that the rows do not list: NoSuchGroup for every operation, and the redirect Moved for
            // every operation that is addressed to a key's owner.
            table[(int)operation] = statuses | MaskOf(NoSuchGroup) | (operation.IsForOwner() ? MaskOf(Moved) : 0);
        }

        return table;
    }

    private static int MaskOf(params ReadOnlySpan<PeerStatus> statuses)
    {
        int set = 0;
        foreach (PeerStatus status in statuses) set |= 1 << (int)status;
        return set;
    }

    private static Traits[] BuildTraitTable(params (PeerOperation Operation, Traits Traits)[] rows)
    {
        var table = new Traits[Enum.GetValues<PeerOperation>().Length];
        foreach ((PeerOperation operation, Traits traits) in rows) table[(int)operation] = traits;
        return table;
    }

    private static bool HasTrait(this PeerOperation operation, Traits trait) =>
        (TraitsByOperation[(int)operation] & trait) != Traits.None;

    [Flags]
    private enum Traits
    {
        None = 0,

        /// <summary>The operation returns entries or their metadata.</summary>
        Reads = 1 << 0,

        /// <summary>
        /// The operation modifies entries, so its request carries a write deadline (<see cref="PeerHeader.NotAfter"/>).
        /// </summary>
        Writes = 1 << 1,

        /// <summary>
        /// The operation is addressed to the key's owner. Any other member replies <see cref="PeerStatus.Moved"/>.
        /// </summary>
        ForOwner = 1 << 2,

        /// <summary>The operation is broadcast to every member.</summary>
        Broadcast = 1 << 3,

        /// <summary>
        /// The operation's replies carry values or keys. They can therefore be large, and must reserve memory in the
        /// message budget.
        /// </summary>
        HasLargeReplies = 1 << 4,

        /// <summary>
        /// The operation never waits behind ordinary requests for memory in the message budget. An ordinary request may
        /// hold its memory while it waits for this operation, so such a wait could cause a deadlock.
        /// </summary>
        Urgent = 1 << 5,

        /// <summary>
        /// The operation may wait for a load for up to <see cref="PeerHeader.WaitMilliseconds"/> milliseconds, and the
        /// sender can cancel the wait.
        /// </summary>
        WaitsForLoads = 1 << 6,
    }
}
