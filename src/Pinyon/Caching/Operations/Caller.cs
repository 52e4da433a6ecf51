using Pinyon.ReadLeases;

namespace Pinyon.Operations;

/// <summary>Describes who receives the results of a request. Local callers and members differ only in this.</summary>
/// <param name="Budget">The budget for a reply to another member, or null for a caller on this node.</param>
/// <param name="StreamsLargeValue">Whether a value above 64 KB is returned as a stream.</param>
/// <param name="ReadLease">The caller's read lease, or null if it must not put the results in a near cache.</param>
internal readonly record struct Caller(MemoryBudget? Budget, bool StreamsLargeValue, GrantedReadLease? ReadLease = null)
{
    /// <summary>The number of value bytes after which a reply to another member takes no further values.</summary>
    public const int MaxPeerReplyBytes = 4 << 20;

    public bool IsLocal => Budget is null;

    public long MaxReplyBytes => IsLocal ? long.MaxValue : MaxPeerReplyBytes;

    /// <summary>Reserves memory for a reply. Returns null if the wait timed out.</summary>
    public ValueTask<BudgetReservation?> ReserveAsync(long bytes, TimeSpan timeout, CancellationToken cancellation) =>
        Budget is null || bytes <= MemoryBudget.MaxUncountedBytes
            ? new(BudgetReservation.None)
            : Budget.ReserveAsync(bytes, timeout, cancellation);
}
