using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Requests;

/// <summary>
/// Converts transport errors and failure statuses from other members into the <see cref="CacheException"/> that callers
/// receive.
/// </summary>
internal static class FailureMapper
{
    private const string FallbackRefusedMessage =
        "The key's owner is unreachable, and no fallback node can accept this request.";

    /// <summary>
    /// Converts a transport error into the exception for one item. A conditional write or an update that may have been
    /// applied becomes <see cref="CacheFailure.OutcomeUnknown"/>.
    /// </summary>
    public static CacheException ToException(PeerException exception, PeerOperation operation, in PeerItem item)
    {
        if (!WasNotApplied(exception, item) && operation.IsUnrepeatable(item))
        {
            string message = $"The write may or may not have been applied: {exception.Message}";
            return new CacheException(CacheFailure.OutcomeUnknown, message, exception);
        }

        // Report a timeout instead of "busy" if it was a write's reply that could not be received. "Busy" promises the
        // caller that the write was not applied, but this write reached the member and may have been applied.
        bool lacksReply = exception is { IsReplyFailure: true, Failure: PeerFailure.Busy }
            or { WasNeverSent: false, Failure: PeerFailure.TimedOut };
        if (lacksReply && operation.IsWrite())
        {
            string message = $"The write may have been applied: {exception.Message}";
            return new CacheException(CacheFailure.TimedOut, message, exception);
        }

        return ToException(exception);
    }

    /// <summary>
    /// Wraps a member's result as the item's outcome. A status that is not valid for the operation becomes an error.
    /// </summary>
    public static ItemOutcome ToOutcome(in PeerResult result, PeerOperation operation, in PeerItem item)
    {
        if (operation.IsValidResult(item, result.Status)) return new ItemOutcome(result);

        string message = $"The member replied {result.Status}, which is not a valid reply to a {operation} request.";
        return new ItemOutcome(
            default, ToException(new PeerException(PeerFailure.InvalidMessage, message), operation, item));
    }

    private static CacheException ToException(PeerException exception)
    {
        CacheFailure failure = exception.Failure switch
        {
            PeerFailure.Unreachable => CacheFailure.OwnerUnreachable,
            PeerFailure.TimedOut => CacheFailure.TimedOut,
            PeerFailure.TooLarge => CacheFailure.TooLarge,
            PeerFailure.Busy => CacheFailure.Busy,
            _ => CacheFailure.InvalidReply,
        };
        return new CacheException(failure, exception.Message, exception);
    }

    /// <summary>
    /// Converts an outcome with a failure status, such as "moved" or "busy", into an outcome with the matching
    /// exception. Other outcomes are returned unchanged.
    /// </summary>
    public static ItemOutcome ResolveStatus(ItemOutcome outcome) =>
        outcome.Error is not null ? outcome : outcome.Result.Status switch
        {
            PeerStatus.Moved or PeerStatus.TryAgain => Fail(
                CacheFailure.OwnershipConflict, DescribeOwnershipConflict(outcome.Result.Owner)),
            PeerStatus.UpdateRefused => Fail(
                CacheFailure.UpdateRefused,
                "The update was not applied, because the key's owner is silent, or fewer members than the minimum "
                    + "answer. Try again. If this lasts, the health of the nodes says which members to restore."),
            PeerStatus.UpdatePostponed => outcome with
            {
                Error = new CacheException(
                    CacheFailure.UpdateRefused,
                    "The update was not applied, because the key's owner is catching up after an outage. Try again."),
            },
            PeerStatus.DeadlineExceeded => Fail(
                CacheFailure.NotAppliedInTime,
                "The write kept missing its deadline at the key's owner, and was not applied. Try again. If this "
                    + "lasts, check for long scripts, overload or clock differences between nodes."),
            PeerStatus.TooLarge =>
                Fail(CacheFailure.TooLarge, "The value is too large for the store of the key's owner."),
            PeerStatus.NotSent => Fail(CacheFailure.InvalidReply, "The key's owner sent a reply without a result."),
            PeerStatus.NoSuchGroup => Fail(
                CacheFailure.NoSuchGroup, "The key's owner cannot store this group. See the owner's log."),
            PeerStatus.LoadFailed => Fail(
                CacheFailure.LoadFailed, outcome.Result.ErrorMessage, (outcome.Result.Detail as PeerError)?.Exception),
            PeerStatus.Busy => Fail(
                CacheFailure.Busy,
                "The key's owner is overloaded: too many loads or large values are in progress. Retry later. For "
                    + "loads, raise the group's MaxConcurrentLoads, or set its LoadTimeout so that they queue longer. "
                    + "For large values, give the owner more memory."),
            PeerStatus.Locked => outcome with
            {
                Error = new(CacheFailure.Busy, "A long command or transaction holds the key. Nothing was changed."),
            },
            PeerStatus.SlotMigrating =>
                outcome with { Error = new(CacheFailure.Busy, "The key's slot is migrating. Nothing was changed.") },
            PeerStatus.TookTooLong => outcome with { Error = ItemOutcome.CreateTookTooLongError() },
            PeerStatus.TimedOut or PeerStatus.NotShared or PeerStatus.LoadRunning => Fail(
                CacheFailure.TimedOut,
                "The key was not loaded in time. For a slow origin, raise the group's LoadTimeout (load-timeout). "
                    + "If the loader reads from the cache, check those reads for a cycle."),
            PeerStatus.RejectedByFallback => Fail(CacheFailure.OwnerUnreachable, FallbackRefusedMessage),
            PeerStatus.NotANumber => Fail(CacheFailure.NotANumber, "The value is not a 64-bit decimal integer."),
            PeerStatus.Overflow => Fail(CacheFailure.Overflow, "The sum does not fit into 64 bits."),
            PeerStatus.WrongType => new ItemOutcome(default, CreateWrongTypeException(type: null)),
            PeerStatus.OutOfMemory => Fail(
                CacheFailure.OutOfMemory,
                "The group is full on the key's owner or replica and may not evict entries. Remove entries or add "
                + "memory."),
            _ => outcome,
        };

    /// <summary>Returns the error for reading or updating the value of an entry that is not a string.</summary>
    /// <param name="type">The entry's type, or null if its owner has not named it.</param>
    public static CacheException CreateWrongTypeException(EntryType? type) => new(CacheFailure.WrongType, type switch
    {
        EntryType.File => FileDescription.NotAValueMessage,
        null => "The key holds a collection or a file in slices, not a string. Use the commands for its type.",
        _ => "The key holds a collection, not a string. Use the Redis commands for its type, or replace the entry.",
    });

    /// <summary>
    /// Returns the error of a read whose caller expects a string: the outcome's own error, an error for another data
    /// type, or null.
    /// </summary>
    public static CacheException? GetReadError(in ItemOutcome outcome) =>
        outcome.Error ?? (outcome.Type is EntryType.String ? null : CreateWrongTypeException(outcome.Type));

    // Returns whether the request was certainly not applied: it was never sent, or was rejected as too large or busy.
    // For a procedure, such a rejection proves nothing, because the write may have been applied and only its large
    // reply rejected.
    private static bool WasNotApplied(PeerException exception, in PeerItem item)
    {
        if (exception.WasNeverSent) return true;

        bool wasRejected = exception is { IsReplyFailure: false, Failure: PeerFailure.TooLarge or PeerFailure.Busy };
        return wasRejected && item.Procedure is null;
    }

    private static string DescribeOwnershipConflict(Member? owner)
    {
        string named = owner is null ? "" : $" The last reply named {owner.Name} ({owner.Address}).";
        return $"The members do not agree on who owns the key.{named} Nothing was changed.";
    }

    private static ItemOutcome Fail(CacheFailure failure, string message, Exception? cause = null) =>
        new(default, new CacheException(failure, message, cause));
}
