using System.Runtime.InteropServices;

namespace Pinyon.Budgets;

/// <summary>Usage statistics of a <see cref="MemoryBudget"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BudgetStatistics
{
    /// <summary>The number of bytes that are currently reserved.</summary>
    public long Bytes { get; init; }

    /// <summary>The highest value of <see cref="Bytes"/>. It is recorded only for callers that can wait.</summary>
    public long PeakBytes { get; init; }

    /// <summary>The number of callers that are currently waiting for memory.</summary>
    public long Waiting { get; init; }

    /// <summary>The total number of callers that have had to wait for memory.</summary>
    public long Waited { get; init; }

    /// <summary>The total number of reservations that timed out, or did not fit and could not wait.</summary>
    public long Rejected { get; init; }
}
