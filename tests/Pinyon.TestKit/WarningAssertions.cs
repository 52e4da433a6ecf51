using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Pinyon.TestKit.Processes;

namespace Pinyon.TestKit;

/// <summary>Fails the test of a healthy start, join, deployment or stop if a node has logged a warning.</summary>
internal static partial class WarningAssertions
{
    /// <summary>
    /// Matches a warning or error of a server, and one of an application in a category of Pinyon, whose message follows
    /// on indented lines.
    /// </summary>
    [GeneratedRegex(
        @"^(?:[\d:.]+ (?:warn|fail|crit): .*|(?:warn|fail|crit): Pinyon.*(?:\n +.*)*)",
        RegexOptions.Multiline,
        matchTimeoutMilliseconds: 60_000)]
    private static partial Regex WarningPattern { get; }

    public static void ShouldHaveNoWarnings(this FakeLogCollector log) =>
        FailIfAny(log.GetTexts(LogLevel.Warning), string.Join('\n', log.DetailedLines));

    public static void ShouldHaveNoWarnings(this IEnumerable<RunningProcess> processes)
    {
        string output = string.Join("\n\n", processes.Select(process => process.Output));
        FailIfAny([.. WarningPattern.Matches(output).Select(match => match.Value)], output);
    }

    /// <summary>Checks all nodes, including their processes before a restart.</summary>
    public static void ShouldHaveNoWarnings(this LocalCluster cluster) =>
        cluster.Nodes.SelectMany(node => node.Processes).ShouldHaveNoWarnings();

    private static void FailIfAny(IReadOnlyList<string> warnings, string log)
    {
        if (warnings.Count > 0) Assert.Fail($"A healthy node has warned:\n{string.Join('\n', warnings)}\n\n{log}");
    }
}
