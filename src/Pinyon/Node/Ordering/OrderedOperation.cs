using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Ordering;

/// <summary>
/// The progress of one operation in an <see cref="OrderedBatch"/>. Its key, value and outcome are in the
/// <see cref="BatchItem"/> with the same index.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct OrderedOperation
{
    public PeerOperation Kind;

    /// <summary>The call as it was added, without the limits of a round. Null for other operations.</summary>
    public PeerProcedure? Procedure;
    public OperationState State;

    /// <summary>A version from before a held read was last sent. See <see cref="SnapshotCheck"/>.</summary>
    public ulong StartedAt;

    /// <summary>Whether the caller wants the keys to stay blocked after the operation has succeeded.</summary>
    public bool IsAlwaysHeld;
    public bool IsWrite;

    /// <summary>Whether the outcome counts against the <see cref="ValueBudget"/>.</summary>
    public bool ReturnsValues;

    /// <summary>The index of the operation that is sent for this one. It differs only for a merged set.</summary>
    public int SentAs;

    /// <summary>The length of the value that the last attempt of a read omitted, or 0.</summary>
    public int OmittedLength;

    /// <inheritdoc cref="OrderedBatch.Series"/>
    public object? Series;

    /// <summary>Whether the round that is being planned sends this operation behind a conflicting one.</summary>
    public bool IsFollower;

    public readonly bool IsFinished => State is OperationState.Finished;

    /// <summary>Whether the operation has its whole result, and at most waits for the caller to release it.</summary>
    public readonly bool HasResult =>
        IsFinished || (IsAlwaysHeld && State is OperationState.Held && OmittedLength == 0);

    /// <summary>Whether a value was omitted only because of the batch's limits, and not the item's own.</summary>
    public readonly bool FitsOutsideBatch =>
        OmittedLength > 0 && OmittedLength <= (Procedure?.MaxCopiedBytes ?? int.MaxValue);

    /// <summary>Returns whether the operation is unsent, or is a read whose omitted value fits now.</summary>
    public readonly bool CanSend(in ValueBudget budget) =>
        State is OperationState.Waiting || (State is OperationState.Omitted && budget.Fits(OmittedLength));

    /// <summary>Returns the state that follows from an outcome. <see cref="OmittedLength"/> must be current.</summary>
    /// <param name="item">The operation's item, which has just received the outcome.</param>
    /// <param name="holdsMisses">See <see cref="OrderedBatch.HoldsMisses"/>.</param>
    public readonly OperationState GetNextState(in BatchItem item, bool holdsMisses)
    {
        if (item.FrameStatus is { } status) return GetNextState(status, holdsMisses);

        // The caller may continue a procedure that found its keys locked, and later operations must not overtake it.
        ItemOutcome outcome = item.Outcome;
        if (outcome.IsLocked && Procedure is not null) return OperationState.Held;
        if (outcome.Error is not null) return IsAlwaysHeld ? OperationState.Held : OperationState.Finished;
        if (OmittedLength > 0) return State is OperationState.Waiting ? OperationState.Omitted : OperationState.Held;
        return GetNextState(outcome.Result.Status, holdsMisses);
    }

    private readonly OperationState GetNextState(PeerStatus status, bool holdsMisses) => status switch
    {
        PeerStatus.SeveralOwners or PeerStatus.NeedsTransaction or PeerStatus.NoSuchProcedure or PeerStatus.NeedsMemory
            => OperationState.Held,
        PeerStatus.NotFound when holdsMisses && !IsWrite => OperationState.Held,
        _ => IsAlwaysHeld ? OperationState.Held : OperationState.Finished,
    };
}

/// <summary>The state of an <see cref="OrderedOperation"/>. Until it ends, it blocks conflicting ones.</summary>
internal enum OperationState : byte
{
    /// <summary>The operation has not been sent.</summary>
    Waiting,

    /// <summary>A read is held because its first attempt omitted the value. It may be repeated once.</summary>
    Omitted,

    /// <summary>The operation has an outcome, but blocks its keys until the caller releases it.</summary>
    Held,

    Finished,
}

/// <summary>Bounds the memory of the values that an <see cref="OrderedBatch"/> has read and not yet released.</summary>
/// <remarks>
/// The reads of a round share the free bytes equally. An owner returns only the length of a longer value, and a later
/// round repeats the read when that many bytes are free. Until then the read counts as unfinished, so that a later
/// write of the caller cannot overtake it. A procedure that returns values gets a share like a read. If its values are
/// longer, it changes nothing.
/// </remarks>
/// <param name="maxBytes">The maximum total length of the values, or <see cref="long.MaxValue"/> for no limit.</param>
/// <param name="maxLength">The length of the longest value to read. See <see cref="PeerResult.OmittedLength"/>.</param>
[StructLayout(LayoutKind.Auto)]
internal struct ValueBudget(long maxBytes, int maxLength)
{
    public readonly bool IsLimited = maxBytes != long.MaxValue;
    public long FreeBytes = maxBytes;

    /// <summary>The number of unanswered reads, among which <see cref="FreeBytes"/> is divided.</summary>
    public int PendingReads;

    /// <summary>Returns whether a value with the given length in bytes may be read now.</summary>
    public readonly bool Fits(int length) => length <= Math.Min(FreeBytes, maxLength);

    /// <summary>Returns the length of the longest value that a read with a share of that many bytes may get.</summary>
    public readonly int LimitLength(long bytes) => (int)Math.Min(bytes, maxLength);
}
