using System.Runtime.InteropServices;

namespace Pinyon.Budgets;

/// <summary>
/// Usage statistics of one part of the message budget, which limits the memory used by messages larger than 64 KB
/// between members.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BudgetStatistics
{
    /// <summary>The total size of the large messages that are currently in memory, in bytes.</summary>
    public long Bytes { get; init; }

    /// <summary>The highest value that <see cref="Bytes"/> has reached.</summary>
    public long PeakBytes { get; init; }

    /// <summary>
    /// The number of large messages that are currently waiting for free memory in the message budget.
    /// </summary>
    public long Waiting { get; init; }

    /// <summary>
    /// The total number of large messages that have had to wait for free memory in the message budget.
    /// </summary>
    public long Waited { get; init; }

    /// <summary>
    /// The total number of large messages that timed out waiting for free memory in the message budget. Their requests
    /// failed as busy.
    /// </summary>
    public long Rejected { get; init; }
}
