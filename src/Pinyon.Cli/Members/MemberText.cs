using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;
using Spectre.Console;

namespace Pinyon.Cli.Members;

/// <summary>Describes members in the same words in every command.</summary>
internal static class MemberText
{
    public const string Ready = "ready";
    public const string Leaving = "leaving";

    private const string Unreachable = "unreachable";

    /// <summary>
    /// Returns one word that combines a member's own readiness with the state in which the contacted node sees it.
    /// </summary>
    public static string GetState(MemberInfo member) => member switch
    {
        { Report: null } => member.State is "slow" ? member.State : Unreachable,
        { Report.Status: "draining" } => Leaving,
        { Report.Status: Ready, State: "suspect" or "slow" } => member.State,
        { Report: var report } => report.Status,
    };

    /// <summary>Colors a result of <see cref="GetState"/>.</summary>
    public static StyledText StyleState(string state) => new(state, state switch
    {
        Ready => Color.Green,
        Unreachable => Color.Red,
        _ => Color.Olive,
    });

    /// <summary>Returns the reason why a member sent no report, as a sentence that names the member.</summary>
    public static string GetError(MemberInfo member) =>
        $"{member.Error?.TrimEnd('.') ?? $"{member.Name} sent no report"}.";

    /// <summary>Formats memory use and its budget: <c>1.5MB/256MB</c>.</summary>
    public static string FormatMemory(long usedBytes, long budgetBytes) =>
        $"{Quantity.FormatSize(usedBytes)}/{Quantity.FormatSize(budgetBytes)}";

    /// <summary>Returns a node's problems, except one that is already given as the reason for being unready.</summary>
    public static IEnumerable<NodeProblem> GetFurtherProblems(NodeInfo? node) =>
        node?.Problems.Where(problem => problem.Message != node.NotReadyReason) ?? [];
}
