using Microsoft.Extensions.DependencyInjection;
using Pinyon.Analysis;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

internal static class ClusterExtensions
{
    public static Task<AnalysisReport> AnalyzeAsync(this VirtualNode node) =>
        node.Node.Api.Reports.AnalyzeAsync(_ => true, seesNodes: true, CancellationToken.None);

    public static Task<AnalysisReport> AnalyzeAsync(this VirtualCluster cluster) => cluster.Nodes[0].AnalyzeAsync();

    public static PatternAnalysis Row(this AnalysisReport report, string pattern) =>
        report.Groups.SelectMany(group => group.Patterns).Single(row => row.Pattern == pattern);

    public static PinyonHybridCache Hybrid(this VirtualNode node) =>
        node.Services.GetRequiredService<PinyonHybridCache>();

    public static Task PassAsync(this VirtualCluster cluster, double seconds) =>
        cluster.AdvanceAsync(TimeSpan.FromSeconds(seconds));
}
