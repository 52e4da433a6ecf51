using Pinyon.Analysis;
using Pinyon.Cli.Client;
using Pinyon.Reports;

namespace Pinyon.Cli.Analyze;

/// <summary><c>pinyon analyze</c>: prints the cluster's <see cref="AnalysisReport"/>.</summary>
internal sealed class AnalyzeCommand()
    : CliCommand("analyze", "Explain misses, memory use, stale values and latency.")
{
    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        string path = "/v1/analysis".With("group", context.SelectedGroup);
        AnalysisReport report =
            await context.Client.GetAsync(path, AnalysisJsonContext.Default.AnalysisReport, cancellationToken);
        if (context.IsJson) context.Terminal.WriteJson(report, AnalysisJsonContext.Default.AnalysisReport);
        else new AnalysisPrinter(context.Terminal.Console).Print(report);
        return report is { Findings: [], MissingMembers: [] } ? ExitCode.Success : ExitCode.ProblemsFound;
    }
}
