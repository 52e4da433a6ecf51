using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// The outcome for one item of a request: either the result from the member that served the item, or an error.
/// </summary>
internal readonly record struct ItemOutcome(PeerResult Result, CacheException? Error = null)
{
    /// <summary>The result as the member sent it. Front ends use the properties below instead.</summary>
    /// <remarks>It is a field, so that reading a part of this large struct does not copy it.</remarks>
    public readonly PeerResult Result = Result;

    /// <summary>The outcome of a read of a missing key.</summary>
    public static ItemOutcome Miss => new(new PeerResult(PeerStatus.NotFound));

    /// <summary>Whether a read has found an entry.</summary>
    public bool IsFound => Error is null && Result.Status is PeerStatus.Found;

    /// <summary>Whether a delete has removed an entry.</summary>
    public bool IsRemoved => Error is null && Result.Status is PeerStatus.Removed;

    /// <inheritdoc cref="PeerResult.Type"/>
    public EntryType Type => Result.Type;

    /// <summary>The value that was read, unless it is in <see cref="Stream"/>, or a procedure's result.</summary>
    public ReadOnlyMemory<byte> Value => Result.Value;

    /// <summary>A large value, which the caller must dispose, or null.</summary>
    public ValueStream? Stream => Result.Stream;

    /// <inheritdoc cref="PeerResult.OmittedLength"/>
    public int OmittedLength => Result.OmittedLength;

    /// <summary>Whether a procedure has run, and its result is in <see cref="Value"/>.</summary>
    public bool IsExecuted => Error is null && Result.Status is PeerStatus.Executed;

    /// <summary>Whether a procedure did not run, because it would copy <see cref="OmittedLength"/> bytes.</summary>
    public bool NeedsMemory => Result.Status is PeerStatus.NeedsMemory;

    /// <summary>Whether the operation did not run, because a transaction or a clear held a key.</summary>
    public bool IsLocked => Result.Status is PeerStatus.Locked;

    /// <summary>Whether the operation did not run, because its key is locked or its slot is migrating.</summary>
    public bool IsPostponed =>
        Result.Status is PeerStatus.Locked or PeerStatus.SlotMigrating or PeerStatus.UpdatePostponed
        || Error?.Failure is CacheFailure.OwnershipConflict;

    /// <summary>Whether a procedure has run, but its result was dropped because of its size.</summary>
    public bool IsResultTooLarge => Result.Status is PeerStatus.ResultTooLarge;

    /// <summary>Whether a procedure did not run, because no owner has it or can run it in one call.</summary>
    public bool CannotRunAtOwner =>
        Result.Status is PeerStatus.SeveralOwners or PeerStatus.NeedsTransaction or PeerStatus.NoSuchProcedure;

    /// <summary>Whether a procedure did not run, because its keys have several owners.</summary>
    public bool HasSeveralOwners => Result.Status is PeerStatus.SeveralOwners;

    /// <summary>
    /// The position of the contacted member in the slot's preference list: 0 for the owner, and 1 or more for a
    /// fallback node. It is -1 if this node did not choose the member itself, but followed a redirect to it.
    /// </summary>
    public int Rank { get; init; }

    /// <summary>
    /// The link on which the request failed. Null if a reply arrived, or if the request went to a member that is not in
    /// this node's view.
    /// </summary>
    public MemberLink? FailedLink { get; init; }

    /// <summary>Returns whether this is a successful read that a fallback node served instead of the owner.</summary>
    public bool IsFallbackRead(PeerOperation operation) => Rank > 0 && Error is null && operation.IsRead();

    /// <summary>
    /// Whether the item should be considered for a retry at another member, because the contacted member was
    /// unreachable or was a fallback node that refused the write.
    /// </summary>
    public bool NeedsFailover =>
        ((Rank >= 0 || FailedLink is not null) && Error is { Failure: CacheFailure.OwnerUnreachable }) || IsRefused;

    /// <summary>
    /// Returns whether the target of a redirect was unreachable and the item is safe to resend, because it is a read or
    /// was never sent.
    /// </summary>
    public bool IsRedirectTargetUnreachable(bool isRead) => Rank < 0
        && Error is { Failure: CacheFailure.OwnerUnreachable, InnerException: PeerException exception }
        && (isRead || exception.WasNeverSent);

    /// <summary>Whether a fallback node refused to apply the write on behalf of the owner.</summary>
    public bool IsRefused => Error is null && Result.Status is PeerStatus.RejectedByFallback;

    /// <summary>
    /// Whether the request failed because the member stopped responding, as opposed to a broken connection.
    /// </summary>
    public bool WasUnresponsive => Error is { InnerException: PeerException { IsUnresponsive: true } };

    /// <inheritdoc cref="PeerException.IsSilent"/>
    public bool WasSilent => Error is { InnerException: PeerException { IsSilent: true } };

    /// <summary>
    /// Whether the member became unreachable after the item was sent, so that the member may have applied the write or
    /// may still apply it.
    /// </summary>
    public bool MayBeApplied => NeedsFailover && Error is { InnerException: not PeerException { WasNeverSent: true } };

    /// <summary>Whether the item was redirected, refused by a fallback node, or never sent.</summary>
    public bool IsUnapplied => Error is null
        ? Result.Owner is not null || IsRefused
        : Error.InnerException is PeerException { WasNeverSent: true };

    public static ItemOutcome FromError(CacheException error) => new(default, error);

    /// <summary>Returns the error for a procedure that has reached its deadline.</summary>
    public static CacheException CreateTookTooLongError() => new(
        CacheFailure.TimedOut,
        "It did not finish within the request timeout, and changed nothing. Use fewer keys or smaller collections, or "
            + "raise the request timeout.");

    /// <summary>Returns the error for a read that was cancelled because its client had disconnected.</summary>
    public static CacheException CreateGoneError() => new(
        CacheFailure.TimedOut, "The client closed its side of the connection. Keep it open until the reply arrives.");

    /// <summary>Returns <see cref="CreateGoneError"/> as the outcome of each of a request's items.</summary>
    public static ItemOutcome[] CreateGoneOutcomes(int count) =>
        [.. Enumerable.Repeat(FromError(CreateGoneError()), count)];

    /// <summary>Returns the result, or throws the error.</summary>
    public PeerResult GetResult() => Error is null ? Result : throw Error;

    /// <summary>Returns the result of a procedure.</summary>
    /// <exception cref="CacheException">The procedure did not run, or its result was lost.</exception>
    public ReadOnlyMemory<byte> GetProcedureResult() => Result.Status switch
    {
        _ when Error is not null => throw Error,
        PeerStatus.Executed => Value,
        PeerStatus.ResultTooLarge => throw new CacheException(
            CacheFailure.TooLarge, "The command was executed, but its reply is too large. Read fewer values at once."),
        PeerStatus.ProcedureFailed => throw new CacheException(
            CacheFailure.InvalidReply, $"The command failed at the key's owner: {Result.ErrorMessage}"),
        _ => throw new CacheException(
            CacheFailure.InvalidReply, $"The key's owner answered the command with {Result.Status}."),
    };
}
