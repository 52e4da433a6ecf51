namespace Pinyon.Reports;

/// <summary>Supplies the parts of a node's <see cref="MemberReport"/> that only the node's host knows.</summary>
internal interface IReportSource
{
    /// <summary>Returns a copy of <paramref name="report"/> that includes this source's information.</summary>
    /// <param name="report">The report so far.</param>
    /// <param name="diagnose">Whether to include information that is expensive to obtain.</param>
    MemberReport AddTo(MemberReport report, bool diagnose);
}
