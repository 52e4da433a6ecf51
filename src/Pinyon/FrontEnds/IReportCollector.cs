using Pinyon.Reports;

namespace Pinyon.FrontEnds;

/// <summary>Collects the reports in which members describe themselves to operators.</summary>
/// <remarks>Implemented by <see cref="ReportCollector"/>.</remarks>
internal interface IReportCollector
{
    /// <summary>Creates this node's report without contacting other members.</summary>
    MemberReport CreateLocalReport();

    /// <inheritdoc cref="MemberStatus.DescribeState"/>
    string DescribeState(Member member);

    /// <summary>Divides the slots into equal ranges, and counts each member's assigned slots in each range.</summary>
    IEnumerable<(Member Member, int[] Counts)> CountAssignedSlots(int rangeCount);

    /// <summary>
    /// Asks every member for its report. A member that fails or is slow gets a row with an error, and does not fail
    /// the call.
    /// </summary>
    /// <param name="diagnose">
    /// Whether every member should ping all others, and also report its group settings and open files.
    /// </param>
    /// <param name="cancellationToken">Stops waiting. The collection continues for other callers.</param>
    Task<ClusterReport> CollectAsync(bool diagnose, CancellationToken cancellationToken);

    /// <summary>Explains the cluster's recent behavior, from the observations of all members and clients.</summary>
    /// <param name="seesGroup">Returns whether the reader may see a group.</param>
    /// <param name="seesNodes">Whether the reader may see the members' problems and their clients.</param>
    /// <param name="cancellationToken">Stops waiting. The collection continues for other callers.</param>
    Task<AnalysisReport> AnalyzeAsync(
        Func<string, bool> seesGroup, bool seesNodes, CancellationToken cancellationToken);

    /// <summary>Asks every member for a report that has the input of <see cref="ClusterReport.Analyze"/>.</summary>
    Task<ClusterReport> CollectObservationsAsync(CancellationToken cancellationToken);
}

/// <summary>Supplies the parts of a node's <see cref="MemberReport"/> that only the node's host knows.</summary>
internal interface IReportSource
{
    /// <summary>Returns a copy of <paramref name="report"/> that includes this source's information.</summary>
    /// <param name="report">The report so far.</param>
    /// <param name="diagnose">Whether to include information that is expensive to obtain.</param>
    MemberReport AddTo(MemberReport report, bool diagnose);
}
