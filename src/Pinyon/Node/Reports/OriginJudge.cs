using Pinyon.Loading;
using Pinyon.Values;

namespace Pinyon.Reports;

/// <summary>Describes the fault of an origin: its cause, what clients get, and what to do.</summary>
internal static class OriginJudge
{
    /// <summary>Replaces each member's own view of an origin with one problem for all affected members.</summary>
    /// <remarks>A member of protocol 4 reports no <see cref="OriginState"/>, and keeps its own problem.</remarks>
    public static MemberStatus[] Combine(MemberStatus[] rows)
    {
        var problems = rows
            .SelectMany(row => row.Report?.Groups ?? [])
            .Where(group => group.OriginState is not null)
            .GroupBy(group => group.Name, StringComparer.Ordinal)
            .ToDictionary(parts => parts.Key, Merge, StringComparer.Ordinal);
        return Array.ConvertAll(rows, row => row.Report is { } report ? row with { Report = Replace(report) } : row);

        MemberReport Replace(MemberReport report) => report with
        {
            Problems =
            [
                .. report.Problems.Where(problem => problem is not { Code: HealthProblem.Origin, Group: not null }),
                .. report.Groups.Where(group => group.OriginState is not null).Select(group => problems[group.Name]),
            ],
        };
    }

    /// <summary>Returns the problem that an origin's state stands for.</summary>
    /// <param name="group">The name of the group.</param>
    /// <param name="origin">The <see cref="GroupOptions.OriginName"/>.</param>
    /// <param name="state">The state on one member, or on all.</param>
    public static HealthProblem Describe(string group, string? origin, OriginState state)
    {
        string subject = $"The {(origin is null ? "origin" : $"origin {origin}")} of the group '{group}'";
        return new HealthProblem(HealthProblem.Origin, $"{subject} {DescribeFault(state)}")
        {
            Group = group,
            Advice = GetAdvice(state.Fault),
            FailsRequests = state.Effect is OriginEffect.Failures,
        };
    }

    private static HealthProblem Merge(IEnumerable<GroupReport> parts)
    {
        GroupReport worst = parts.MaxBy(part => (part.OriginState!.Effect, part.OriginState.FailedKeys))!;
        int keys = (int)Math.Min(parts.Sum(part => (long)part.OriginState!.FailedKeys), int.MaxValue);
        return Describe(worst.Name, worst.OriginName, worst.OriginState! with { FailedKeys = keys });
    }

    private static string DescribeFault(OriginState state) => state.Fault switch
    {
        OriginFault.Slow => $"is slow: a load took {state.Reason}. Reads wait that long, unless they get stale values.",
        OriginFault.Overloaded => "is overloaded, so some reads have failed as busy.",
        OriginFault.Unreachable => $"was unreachable {DescribeFailures(state)}",
        OriginFault.Denied => $"has denied access {DescribeFailures(state)}",
        OriginFault.Hanging => $"has not answered in time {DescribeFailures(state)}",
        _ => $"has failed {DescribeFailures(state)}",
    };

    private static string DescribeFailures(OriginState state)
    {
        string reason = state.Reason.Length == 0 ? "" : $"{state.Reason.TrimEnd('.')}. ";
        return $"for {state.FailedKeys} of its keys in the last minute. {reason}" + state.Effect switch
        {
            OriginEffect.None => "Later loads have succeeded.",
            OriginEffect.Delays => "Reads of those keys wait, unless they get stale values.",
            OriginEffect.OldValues => "Reads of those keys get their old values.",
            _ => "Reads of those keys fail, unless they get stale values.",
        };
    }

    private static string GetAdvice(OriginFault fault) => fault switch
    {
        OriginFault.Unreachable =>
            "Start the origin, or correct its address. Check DNS, firewalls and TLS on the way to it.",
        OriginFault.Denied => "Check the group's credentials, and what the origin allows them to read.",
        OriginFault.Hanging =>
            "Look for locks or exhausted connections at the origin. If its answers need longer, raise load-timeout.",
        OriginFault.Slow => "Speed up the origin, or set refresh-after, which reloads values before they expire.",
        OriginFault.Overloaded =>
            "If the origin has spare capacity, raise max-concurrent-loads. Otherwise cache its values for longer, or "
                + "set load-timeout, which lets the loads of a burst queue for that long.",
        OriginFault.Quirk => HealthProblem.GetFix(HealthProblem.OriginQuirk),
        _ => HealthProblem.GetFix(HealthProblem.Origin),
    };
}
