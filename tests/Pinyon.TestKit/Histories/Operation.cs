using System.Globalization;

namespace Pinyon.TestKit.Histories;

/// <summary>One operation of one client on one key, and its result.</summary>
/// <remarks>
/// Every set and every load in a history has a unique value, so the result of a get identifies the write that it saw.
/// </remarks>
internal sealed record Operation
{
    /// <summary>The client, and the node to which the client sent the request.</summary>
    public required string Client { get; init; }

    public required OperationKind Kind { get; init; }

    public required Moment Start { get; init; }

    public required Moment End { get; init; }

    public OperationOutcome Outcome { get; init; }

    /// <summary>
    /// The value that was written or read. Null for a delete, for a miss, and for an append, which returns only a
    /// <see cref="Length"/>.
    /// </summary>
    public long? Value { get; init; }

    /// <summary>The previous value that a get-and-set or a get-and-remove returned.</summary>
    public long? Before { get; init; }

    /// <summary>The argument of an increment, an append or an expire.</summary>
    public long Argument { get; init; }

    /// <summary>The number of digits after an append.</summary>
    public int Length { get; init; }

    /// <summary>The version of the value that was written or read, or 0 if the version is unknown.</summary>
    public ulong Version { get; init; }

    /// <summary>
    /// The <see cref="Moment.Order"/> until which members disagreed about the key's owner, or 0 if they agreed. The
    /// operation may take effect as late as this.
    /// </summary>
    public long DisputedUntil { get; init; }

    /// <summary>
    /// The number of the pipeline in which the client sent the operation without waiting for the earlier ones, or 0.
    /// </summary>
    public long Pipeline { get; init; }

    /// <summary>The exceptions to the guarantees during this <see cref="OperationKind.Change"/>.</summary>
    public Excuse Excuse { get; init; } = Excuse.Default;

    public bool IsWrite => Kind is not OperationKind.Get;

    /// <summary>Whether the written value depends on the previous value.</summary>
    public bool IsRelative => Kind is OperationKind.Increment or OperationKind.Append;

    /// <summary>Whether the operation reads and writes atomically.</summary>
    public bool IsUpdate => IsRelative || Kind is OperationKind.GetAndSet or OperationKind.GetAndRemove;

    /// <summary>Whether <see cref="Value"/> is the key's value after this operation, if it took effect.</summary>
    public bool HasKnownResult => !IsRelative || (Kind is OperationKind.Increment && IsCertain);

    /// <summary>Whether the result shows the value that the operation found, which is <see cref="Found"/>.</summary>
    public bool HasFoundValue => IsCertain && (Kind is OperationKind.Get || (IsUpdate && HasKnownResult));

    /// <summary>The value that a get or an update has found, or null if the key was missing.</summary>
    public long? Found => Kind switch
    {
        OperationKind.Get => Value,
        OperationKind.Increment => Value == Argument ? null : Value - Argument,
        _ => Before,
    };

    /// <summary>The <see cref="Moment.Order"/> after which the operation can no longer take effect.</summary>
    public long Latest => (Kind, Outcome) switch
    {
        (OperationKind.Load, _) => Math.Max(Start.Order, DisputedUntil),
        (OperationKind.Change, _) => End.Order,
        (_, OperationOutcome.Unknown) => long.MaxValue,
        _ => Math.Max(End.Order, DisputedUntil),
    };

    /// <summary>
    /// Whether the result proves that the operation took effect. The result of an update or a get proves nothing while
    /// members disagree about the owner.
    /// </summary>
    public bool IsCertain => Outcome is OperationOutcome.Acknowledged && Kind is not OperationKind.Load
        && (DisputedUntil == 0 || Kind is OperationKind.Set or OperationKind.Delete);

    /// <summary>
    /// Returns whether this operation can no longer take effect when <paramref name="other"/> starts.
    /// </summary>
    public bool Precedes(Operation other) => Latest < other.Start.Order;

    /// <summary>Returns whether this operation and <paramref name="other"/> were in progress at once.</summary>
    public bool Overlaps(Operation other) => Start.Order <= other.End.Order && other.Start.Order <= End.Order;

    /// <summary>
    /// Returns whether this operation must take effect before <paramref name="other"/>, which started later, because
    /// both are in one pipeline. That does not apply to two gets, or to an operation that may take effect late.
    /// </summary>
    public bool PrecedesInPipeline(Operation other)
    {
        bool isSamePipeline = Pipeline != 0 && Pipeline == other.Pipeline;
        bool endsWithItsReply = IsCertain && DisputedUntil == 0;
        return isSamePipeline && endsWithItsReply && (IsWrite || other.IsWrite);
    }

    /// <summary>
    /// Returns the result of applying this relative operation to a value, ignoring the recorded result.
    /// </summary>
    public long Applied(long? before) => Kind is OperationKind.Append
        ? ((before ?? 0) * 1000) + Argument
        : (before ?? 0) + Argument;

    /// <summary>Finds the value from which this relative operation would produce <paramref name="after"/>.</summary>
    /// <returns>False if there is no such value. Stored values are positive.</returns>
    public bool TryUndo(long after, out long? before)
    {
        long rest = Kind is OperationKind.Append ? after / 1000 : after - Argument;
        before = rest == 0 ? null : rest;
        return rest >= 0 && Applied(before) == after;
    }

    /// <summary>
    /// Returns whether this relative operation may have produced a value: the recorded result matches, or is uncertain.
    /// </summary>
    public bool MayHaveMade(long after) => !IsCertain || (Kind is OperationKind.Append
        ? after.ToString(CultureInfo.InvariantCulture).Length == Length
        : after == Value);
}
