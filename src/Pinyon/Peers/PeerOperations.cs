using Pinyon.Peers.Details;
using Pinyon.Store;
using static Pinyon.Peers.PeerStatus;

namespace Pinyon.Peers;

/// <summary>
/// Lookup tables that give the traits of each <see cref="PeerOperation"/> and the result statuses that are valid for
/// it.
/// </summary>
internal static class PeerOperations
{
    private static readonly Traits[] Table = TableOf(
        (PeerOperation.Get, Traits.Reads | Traits.ForOwner | Traits.HasLongReplies),
        (PeerOperation.Load, Traits.Reads | Traits.ForOwner | Traits.HasLongReplies | Traits.WaitsForLoads),
        (PeerOperation.Claim, Traits.ForOwner | Traits.WaitsForLoads),
        (PeerOperation.Extend, Traits.ForOwner | Traits.Urgent),
        (PeerOperation.Release, Traits.ForOwner | Traits.Urgent),
        (PeerOperation.Deliver, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Set, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Delete, Traits.Writes | Traits.ForOwner),
        (PeerOperation.Clear, Traits.Writes | Traits.ForEveryMember),
        (PeerOperation.RemoveTag, Traits.Writes | Traits.ForEveryMember),
        (PeerOperation.Explain, Traits.ForOwner),
        (PeerOperation.Revoke, Traits.Urgent),
        (PeerOperation.Replicate, Traits.Writes | Traits.Urgent),
        (PeerOperation.Renew, Traits.Urgent),
        (PeerOperation.Update, Traits.Writes | Traits.ForOwner | Traits.HasLongReplies),
        (PeerOperation.Touch, Traits.Reads | Traits.ForOwner),
        (PeerOperation.Scan, Traits.HasLongReplies),
        (PeerOperation.Take, Traits.Urgent),
        (PeerOperation.Give, Traits.Urgent),
        (PeerOperation.Publish, Traits.ForEveryMember));

    // For each operation, a bit mask of the statuses that the receiver may return for an item. Operations whose replies
    // carry values can also return Busy or NotSent.
    private static readonly int[] Answers = AnswersOf(
        (PeerOperation.Get, Of(Found, Unchanged, NotFound, NotSent, Busy)),
        (PeerOperation.Load, Of(Found, NotFound, LoadFailed, NotSent, Busy, TimedOut)),
        (PeerOperation.Claim, Of(Granted, Found, NotFound, Busy)),
        (PeerOperation.Extend, Of(Granted, Found, NotFound)),
        (PeerOperation.Release, Of(Found, NotFound)),
        (PeerOperation.Deliver, Of(Stored, NotFound, TooLarge, Late, Busy, Refused)),
        (PeerOperation.Set, Of(Stored, ConditionFailed, TooLarge, Late, Busy, Refused)),
        (PeerOperation.Delete, Of(Found, NotFound, ConditionFailed, Late, Refused)),
        (PeerOperation.Clear, Of(Stored, Late)),
        (PeerOperation.RemoveTag, Of(Stored, Late)),
        (PeerOperation.Explain, Of(Found, NotFound, NotSent, Busy)),
        (PeerOperation.Revoke, Of(Found)),
        (PeerOperation.Replicate, Of(Stored, ConditionFailed, TooLarge, Late, Busy, Moved)),
        (PeerOperation.Renew, 0),
        (PeerOperation.Update, Of(
            Found, NotFound, Stored, ConditionFailed, NotANumber, Overflow, TooLarge, Late, Busy, Refused)),
        (PeerOperation.Touch, Of(Found, NotFound)),
        (PeerOperation.Scan, Of(Found, Busy)),
        (PeerOperation.Take, Of(Found)),
        (PeerOperation.Give, Of(Found, NotFound)),
        (PeerOperation.Publish, Of(Found, NotFound, TooLarge, Busy)));

    /// <inheritdoc cref="Traits.Reads"/>
    public static bool IsRead(this PeerOperation operation) => operation.Is(Traits.Reads);

    /// <inheritdoc cref="Traits.Writes"/>
    public static bool IsWrite(this PeerOperation operation) => operation.Is(Traits.Writes);

    /// <summary>Returns whether the sender may store the operation's results in its near cache.</summary>
    public static bool MayBeCopied(this PeerOperation operation) =>
        operation is PeerOperation.Get or PeerOperation.Load;

    /// <inheritdoc cref="Traits.ForOwner"/>
    public static bool IsForOwner(this PeerOperation operation) => operation.Is(Traits.ForOwner);

    /// <inheritdoc cref="Traits.ForEveryMember"/>
    public static bool IsForAll(this PeerOperation operation) => operation.Is(Traits.ForEveryMember);

    /// <inheritdoc cref="Traits.HasLongReplies"/>
    public static bool HasLongReplies(this PeerOperation operation) => operation.Is(Traits.HasLongReplies);

    /// <inheritdoc cref="Traits.Urgent"/>
    public static bool IsUrgent(this PeerOperation operation) => operation.Is(Traits.Urgent);

    /// <inheritdoc cref="Traits.WaitsForLoads"/>
    public static bool WaitsForLoads(this PeerOperation operation) => operation.Is(Traits.WaitsForLoads);

    /// <summary>Returns whether the operation acquires, renews or releases a load lease.</summary>
    public static bool IsOfRight(this PeerOperation operation) =>
        operation is PeerOperation.Claim or PeerOperation.Extend or PeerOperation.Release;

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
    public static bool IsAnswer(this PeerOperation operation, in PeerItem item, PeerStatus status) => status switch
    {
        ConditionFailed => operation.CanAnswer(status) && HasCondition(operation, item),
        NotFound => operation.CanAnswer(status) && item.Update is null or { NeedsEntry: true },
        Stored => operation.CanAnswer(status) && item.Update is null or { NeedsEntry: false },
        Unchanged => operation.CanAnswer(status) && item.Expected != 0,
        _ => operation.CanAnswer(status),
    };

    private static bool CanAnswer(this PeerOperation operation, PeerStatus status) =>
        (Answers[(int)operation] & (1 << (int)status)) != 0;

    // Replicate is always conditional: it applies only if its version is higher than the replica's.
    private static bool HasCondition(PeerOperation operation, in PeerItem item) => operation is PeerOperation.Replicate
        || item.When is not Condition.Always || item.Update is { Kind: PeerUpdateKind.Persist };

    private static int[] AnswersOf(params (PeerOperation Operation, int Answers)[] rows)
    {
        var table = new int[Enum.GetValues<PeerOperation>().Length];
        foreach ((PeerOperation operation, int answers) in rows)
        {
            // Every operation can return NoSuchGroup, and every operation addressed to a key's owner can return Moved.
            table[(int)operation] = answers | Of(NoSuchGroup) | (operation.IsForOwner() ? Of(Moved) : 0);
        }

        return table;
    }

    private static int Of(params ReadOnlySpan<PeerStatus> statuses)
    {
        int set = 0;
        foreach (PeerStatus status in statuses) set |= 1 << (int)status;
        return set;
    }

    private static Traits[] TableOf(params (PeerOperation Operation, Traits Traits)[] rows)
    {
        var table = new Traits[Enum.GetValues<PeerOperation>().Length];
        foreach ((PeerOperation operation, Traits traits) in rows) table[(int)operation] = traits;
        return table;
    }

    private static bool Is(this PeerOperation operation, Traits trait) =>
        (Table[(int)operation] & trait) != Traits.None;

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
        ForEveryMember = 1 << 3,

        /// <summary>
        /// The operation's replies carry values or keys, so they can be large and count against the message budget.
        /// </summary>
        HasLongReplies = 1 << 4,

        /// <summary>
        /// The operation bypasses the message budget, because requests that hold budget may be waiting for it to
        /// complete.
        /// </summary>
        Urgent = 1 << 5,

        /// <summary>
        /// The operation may wait for a load for up to <see cref="PeerHeader.Wait"/> milliseconds, and the sender can
        /// cancel the wait.
        /// </summary>
        WaitsForLoads = 1 << 6,
    }
}
