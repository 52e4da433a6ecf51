using Pinyon.Store;
using static Pinyon.Messages.OperationTraits;
using static Pinyon.Messages.PeerStatus;

namespace Pinyon.Messages;

/// <summary>
/// The table of the operations between members. Routing, failover, the transport and the codec take an operation's
/// rules from its row.
/// </summary>
internal static class PeerOperations
{
    /// <summary>The statuses with which an owner or a fallback node refuses a write of a key.</summary>
    private static readonly PeerStatus[] Refusals =
        [DeadlineExceeded, RejectedByFallback, UpdateRefused, UpdatePostponed];

    /// <summary>The statuses of a write whose value does not fit in the store.</summary>
    private static readonly PeerStatus[] NoSpace = [TooLarge, OutOfMemory, Busy];

    private static readonly PeerStatus[] ProcedureStatuses =
    [
        Executed, SeveralOwners, NoSuchProcedure, ResultTooLarge, ProcedureFailed, NeedsMemory, NotSent, Busy,
        TookTooLong, Skipped, NeedsTransaction,
    ];

    /// <summary>One row for each operation, in the order of their numbers.</summary>
    private static readonly OperationDefinition[] Table =
    [
        new(PeerOperation.Get,
            Reads | ForOwner | LargeReplies | NearCacheable, [Found, Unchanged, NotFound, NotSent, Busy])
        {
            OptionalDetails = [typeof(PeerReadOptions), typeof(CachedCopy)],
        },
        new(PeerOperation.Load,
            Reads | ForOwner | LargeReplies | NearCacheable | MayWait,
            [Found, NotFound, LoadFailed, NotSent, Busy, TimedOut, NotShared, LoadRunning])
        {
            OptionalDetails = [typeof(PeerReadOptions)],
        },
        new(PeerOperation.Set, Writes | ForOwner, [Stored, ConditionFailed, .. NoSpace, .. Refusals])
        {
            AppliedStatuses = [Stored],
            OptionalDetails = [typeof(ComputationStart)],
        },
        new(PeerOperation.Delete, Writes | ForOwner, [Removed, NotFound, ConditionFailed, .. Refusals])
        {
            AppliedStatuses = [Removed, NotFound],
            OptionalDetails = [typeof(SoftPurge)],
        },
        new(PeerOperation.Clear, Writes | Broadcast, [Stored, DeadlineExceeded, Busy])
        {
            OptionalDetails = [typeof(InvalidationRound)],
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        new(PeerOperation.RemoveTag, Writes | Broadcast, [Stored, DeadlineExceeded, Busy])
        {
            OptionalDetails = [typeof(InvalidationRound)],
            MinKeyLength = 1,
            MaxKeyLength = PeerItem.MaxTagLength,
        },
        new(PeerOperation.Explain, ForOwner, [Found, NotFound, NotSent, Busy]),
        new(PeerOperation.Invalidate, Urgent, [Ok]),
        new(PeerOperation.Replicate,
            Writes | Urgent, [Stored, NotFound, ConditionFailed, DeadlineExceeded, Refused, .. NoSpace])
        {
            AppliedStatuses = [Stored],
            Detail = typeof(PeerEntryState),
        },
        new(PeerOperation.RenewReadLease, Urgent, []) { MinItems = 0, MaxItems = 0 },
        new(PeerOperation.Update,
            Writes | ForOwner | NotRepeatable | BuffersValue,
            [Updated, NotFound, Stored, ConditionFailed, NotANumber, Overflow, WrongType, .. NoSpace, .. Refusals])
        {
            AppliedStatuses = [Updated, Stored],
            Detail = typeof(PeerUpdate),
            MaxItems = 1,
        },
        new(PeerOperation.Touch, Reads | ForOwner, [Found, NotFound]),
        new(PeerOperation.Scan, ForOwner | LargeReplies | NotLogged, [Ok, Busy, RejectedByFallback])
        {
            Detail = typeof(PeerScan),
            MaxItems = 1,
        },
        new(PeerOperation.ExchangeSlotStatus, Urgent, [Ok, Busy])
        {
            Detail = typeof(SlotStatusMessage),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        new(PeerOperation.DropEntries, Urgent, [Stored])
        {
            Detail = typeof(ForgottenRemovals),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        new(PeerOperation.Publish, Broadcast | BuffersValue, [Ok, NotFound, TooLarge, Busy])
        {
            Detail = typeof(ChannelScope),
        },
        new(PeerOperation.AcquireLoadLease,
            ForOwner | ManagesLease | MayWait, [LoadLeaseGranted, Found, NotFound, Busy])
        {
            Detail = typeof(LoadLeaseRequest),
        },
        new(PeerOperation.RenewLoadLease,
            ForOwner | ManagesLease | Urgent | NotLogged, [LoadLeaseGranted, LoadOverdue, NotFound])
        {
            Detail = typeof(LoadLeaseRenewal),
        },
        new(PeerOperation.ReleaseLoadLease, ForOwner | ManagesLease | Urgent, [Ok, NotFound])
        {
            Detail = typeof(LoadLeaseRelease),
        },
        new(PeerOperation.SetWithLoadLease, Writes | ForOwner, [Stored, NotFound, .. NoSpace, .. Refusals])
        {
            Detail = typeof(LoadLeaseWrite),
        },
        new(PeerOperation.ReportReads, Urgent, [Found, NotFound])
        {
            Detail = typeof(ReadReport),
            MaxItems = PeerRequest.MaxReportedReads,
        },
        new(PeerOperation.RemovePrefix, Writes | Broadcast, [Stored, DeadlineExceeded, Busy])
        {
            OptionalDetails = [typeof(InvalidationRound)],
            MaxItems = 1,
            MinKeyLength = 1,
            MaxKeyLength = PeerItem.MaxPrefixLength,
        },
        new(PeerOperation.GetReport, LargeReplies, [Ok, TooLarge, Busy])
        {
            Detail = typeof(ReportRequest),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        DefineProcedure(PeerOperation.ReadProcedure, Reads | EndsWithClient, []),
        DefineProcedure(PeerOperation.WriteProcedure, Writes, Refusals),
        DefineProcedure(
            PeerOperation.UpdateProcedure,
            Writes | NotRepeatable,
            [Conflict, SlotMigrating, .. NoSpace, .. Refusals]),
        new(PeerOperation.CountSubscribers, Broadcast, [Ok]) { Detail = typeof(ChannelScope) },
        new(PeerOperation.ListSubscriptions, Broadcast | LargeReplies, [Ok, TooLarge, Busy])
        {
            Detail = typeof(ChannelScope),
            MaxItems = 1,
        },
        new(PeerOperation.WatchKeys, Urgent, [Ok, NotFound])
        {
            Detail = typeof(KeyWatch),
            OptionalDetails = [typeof(WatchLeaseRenewal)],
        },
        new(PeerOperation.ReportChanges, Urgent, [Ok]) { Detail = typeof(ChangeReport) },
        new(PeerOperation.ProbeMembers, Urgent, [Ok]) { MinKeyLength = 1 },
        new(PeerOperation.AnnounceRemoval, Urgent, [Ok, NotFound, Busy])
        {
            Detail = typeof(UpcomingRemoval),
            MaxItems = 1,
            MinKeyLength = 1,
            MaxKeyLength = PeerItem.MaxPrefixLength,
        },
        new(PeerOperation.ControlTransaction, Urgent | NotLogged, [Executed, Conflict, OutOfMemory])
        {
            Detail = typeof(TransactionControl),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        new(PeerOperation.ConfirmReplicas, Urgent, [Ok]) { MaxItems = 1, MaxKeyLength = 0 },
        new(PeerOperation.GetTopology, Urgent, [Ok, NotFound]) { MaxItems = 1, MaxKeyLength = 0 },
        new(PeerOperation.UpdateTopology, Urgent, [Ok])
        {
            Detail = typeof(Topology),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        new(PeerOperation.InvalidateSlots, Urgent, [Ok])
        {
            Detail = typeof(SlotInvalidation),
            MaxItems = 1,
            MaxKeyLength = 0,
        },
        DefineRemovalStep(PeerOperation.PrepareRemoval, [Ok, NotFound]),
        DefineRemovalStep(PeerOperation.CommitRemoval, [Ok]),
    ];

    /// <summary>Returns the operation's row of the table.</summary>
    public static OperationDefinition GetDefinition(this PeerOperation operation) => Table[(int)operation];

    /// <summary>Returns whether the operation has any of the given traits.</summary>
    public static bool Has(this PeerOperation operation, OperationTraits traits) =>
        operation.GetDefinition().Has(traits);

    /// <inheritdoc cref="Reads"/>
    public static bool IsRead(this PeerOperation operation) => operation.Has(Reads);

    /// <inheritdoc cref="Writes"/>
    public static bool IsWrite(this PeerOperation operation) => operation.Has(Writes);

    /// <inheritdoc cref="NearCacheable"/>
    public static bool IsNearCacheable(this PeerOperation operation) => operation.Has(NearCacheable);

    /// <inheritdoc cref="ForOwner"/>
    public static bool IsForOwner(this PeerOperation operation) => operation.Has(ForOwner);

    /// <inheritdoc cref="Broadcast"/>
    public static bool IsBroadcast(this PeerOperation operation) => operation.Has(Broadcast);

    /// <inheritdoc cref="LargeReplies"/>
    public static bool HasLargeReplies(this PeerOperation operation) => operation.Has(LargeReplies);

    /// <summary>Returns whether the receiver can work for seconds, and stops if the sender cancels.</summary>
    public static bool IsCancellable(this PeerOperation operation) => operation.Has(MayWait | EndsWithClient);

    /// <inheritdoc cref="Urgent"/>
    public static bool IsUrgent(this PeerOperation operation) => operation.Has(Urgent);

    /// <inheritdoc cref="MayWait"/>
    public static bool WaitsForLoads(this PeerOperation operation) => operation.Has(MayWait);

    /// <inheritdoc cref="ManagesLease"/>
    public static bool IsLoadLeaseOperation(this PeerOperation operation) => operation.Has(ManagesLease);

    /// <inheritdoc cref="BuffersValue"/>
    public static bool NeedsValueInMemory(this PeerOperation operation) => operation.Has(BuffersValue);

    /// <summary>Returns whether each item of the operation is a <see cref="PeerProcedure"/>.</summary>
    public static bool IsProcedure(this PeerOperation operation) =>
        operation.GetDefinition().Detail == typeof(PeerProcedure);

    /// <summary>Returns whether the operation reads or changes the receiver's storage of the request's group.</summary>
    public static bool NeedsStorage(this PeerOperation operation) => operation.Has(ForOwner | Writes);

    /// <summary>Returns whether a fallback node runs the operation only after it has taken the slot over.</summary>
    public static bool NeedsTakeover(this PeerOperation operation) =>
        operation.GetDefinition().CanReturn(RejectedByFallback);

    /// <summary>Returns whether an item is a write that depends on the current value.</summary>
    public static bool IsUpdate(this PeerOperation operation, in PeerItem item) =>
        operation.Has(NotRepeatable)
            ? item.Procedure is null or { Kind: ProcedureKind.Update }
            : item.When is not Condition.Always && operation.IsWrite();

    /// <summary>Returns whether an item's outcome could change if it was sent again after a lost reply.</summary>
    public static bool IsUnrepeatable(this PeerOperation operation, in PeerItem item) =>
        operation.IsUpdate(item) || item.Procedure is { Kind: ProcedureKind.Unrepeatable };

    /// <summary>
    /// Returns whether <paramref name="status"/> means that a write took effect: the key was stored, updated or
    /// deleted. A delete of a missing key also counts.
    /// </summary>
    public static bool IsApplied(this PeerOperation operation, PeerStatus status)
    {
        foreach (PeerStatus applied in operation.GetDefinition().AppliedStatuses)
        {
            if (applied == status) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns whether <paramref name="status"/> is a valid result for this operation and item. Callers do not trust a
    /// reply with any other status.
    /// </summary>
    public static bool IsValidResult(this PeerOperation operation, in PeerItem item, PeerStatus status) =>
        CanReturn(operation, status) && status switch
        {
            ConditionFailed => HasCondition(operation, item),
            NotFound when operation is PeerOperation.Replicate => item.State?.Chain is not null,
            NotFound => item.Update is null or { ChangesExpiration: true },
            Stored => item.Update is null or { ChangesExpiration: false },
            Unchanged => item.Detail is CachedCopy,
            UpdateRefused or UpdatePostponed => operation.IsUpdate(item),
            Skipped => item.Procedure!.MaxEarlierBytes is not null,
            _ => true,
        };

    // A fallback node may refuse any request of a client for a key.
    private static bool CanReturn(PeerOperation operation, PeerStatus status) =>
        operation.GetDefinition().CanReturn(status) || (status is RejectedByFallback && operation.IsForOwner());

    // Returns whether the write is conditional. Replicate always is, because it applies only if its version is higher
    // than the replica's.
    private static bool HasCondition(PeerOperation operation, in PeerItem item) =>
        operation is PeerOperation.Replicate || item.When is not Condition.Always || item.Detail is ComputationStart;

    private static OperationDefinition DefineRemovalStep(PeerOperation operation, PeerStatus[] statuses) =>
        new(operation, Urgent, statuses)
        {
            Detail = typeof(RemovalStep),
            MaxItems = 1,
            MinKeyLength = 1,
            MaxKeyLength = PeerItem.MaxTagLength,
        };

    private static OperationDefinition DefineProcedure(
        PeerOperation operation, OperationTraits traits, PeerStatus[] refusals) =>
        new(operation, traits | ForOwner | LargeReplies | BuffersValue, [.. ProcedureStatuses, .. refusals])
        {
            Detail = typeof(PeerProcedure),
        };
}
