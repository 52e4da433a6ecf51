using Pinyon.Analysis;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>The reports of all members, as one node collected them.</summary>
/// <param name="Self">The name of the node that collected the reports.</param>
/// <param name="Members">One row for each member that is alive or suspect, sorted by name.</param>
internal sealed record ClusterReport(string Self, IReadOnlyList<MemberStatus> Members)
{
    /// <summary>The number of clients that an analysis names.</summary>
    public const int MaxClients = 10;

    /// <summary>The members that have failed recently, and are no longer listed.</summary>
    public IReadOnlyList<string> LostMembers =>
    [
        .. Members.SelectMany(row => row.Report?.LostMembers ?? []).Except(
            Members.Where(row => row.Report is not null).Select(row => row.Member.Name), StringComparer.Ordinal),
    ];

    /// <summary>Returns the last address of one of the <see cref="LostMembers"/>, or null if none is known.</summary>
    public string? FindLostAddress(string name) =>
        Members.Select(row => row.Report?.LostAddresses?.GetValueOrDefault(name)).OfType<string>().FirstOrDefault();

    /// <summary>Returns the problem that names members that have failed.</summary>
    /// <remarks>The command <c>pinyon dump</c> reads the names from the message, also of version 0.1.0.</remarks>
    public static HealthProblem DescribeLostMembers(IEnumerable<string> names) => new(
        HealthProblem.LostMembers,
        $"Recently lost without a graceful leave: {string.Join(", ", names.Order(StringComparer.Ordinal))}.");

    /// <summary>Builds the analysis from the members' observations.</summary>
    public AnalysisReport Analyze(Func<string, bool> seesGroup, bool seesNodes)
    {
        NodeSnapshot[] nodes = [.. Members.Select(member => member.Report?.Analysis).OfType<NodeSnapshot>()];
        AnalysisReport report = ReportBuilder.Build(nodes, seesGroup, seesNodes) with
        {
            MissingMembers = [.. Members.Where(member => member.Report is null).Select(member => member.Member.Name)],
        };

        // Every reader sees the names of members, but the members' problems can name any group.
        IEnumerable<AnalysisFinding> problems = seesNodes ? FindCrashes().Concat(FindMemberProblems(seesGroup)) : [];
        report = report with { Findings = ReportBuilder.Rank([.. FindLostMembers(), .. problems, .. report.Findings]) };
        if (!seesNodes) return report with { DotnetClients = 0, MissingDotnetClients = 0 };

        return report with
        {
            Clients = ClientLoadTable.Merge(Members.SelectMany(member => member.Report?.ClientLoads ?? []), MaxClients),
        };
    }

    /// <summary>Adds up the statistics and merges the hot keys that the members reported for a group.</summary>
    public GroupSummary Summarize(string group)
    {
        GroupReport[] parts =
            [.. Members.SelectMany(member => member.Report?.Groups ?? []).Where(part => part.Name == group)];
        IEnumerable<MemberStatus> missing = Members.Where(member => member.Report is null);
        return new GroupSummary(
            GroupTotals.Sum(parts.Select(part => part.Totals)),
            HotKeyReport.Merge(parts.SelectMany(part => part.HotKeys)),
            [.. missing.Select(member => member.Member.Name)]);
    }

    /// <summary>Adds the problems that no single member can report to those of the collecting node.</summary>
    public ClusterReport WithClusterProblems()
    {
        HealthProblem[] problems = [.. FindCrashes().Select(each => new HealthProblem(each.Code, each.Message))];
        return this with { Members = [.. Members.Select(row => row.Member.Name == Self ? Add(row) : row)] };

        MemberStatus Add(MemberStatus row) =>
            row with { Report = row.Report! with { Problems = [.. problems, .. row.Report.Problems] } };
    }

    private static AnalysisFinding CreateFinding(HealthProblem problem, string? member) => new()
    {
        Code = problem.Code,
        Group = problem.Group,
        Subject = member,
        Message = problem.Message,
        NextStep = problem.Advice ?? HealthProblem.GetFix(problem.Code),
        Severe = problem.IsSevere(),
    };

    private static AnalysisFinding CreateFinding(string code, string member, string message) =>
        CreateFinding(new HealthProblem(code, message), member);

    private IEnumerable<AnalysisFinding> FindLostMembers()
    {
        if (LostMembers.Count == 0) yield break;
        yield return CreateFinding(DescribeLostMembers(LostMembers), LostMembers is [var only] ? only : null);
    }

    // Returns one finding for each member that keeps crashing, or is back after a crash.
    private IEnumerable<AnalysisFinding> FindCrashes() => FindCrashLoops()
        .Concat(Members.Where(row => row.Report is { HasCrashed: true }).Select(row => CreateFinding(
            HealthProblem.RestartedMember,
            row.Member.Name,
            $"{row.Member.Name} has crashed and restarted, and has lost its entries without a replica.")))
        .DistinctBy(finding => finding.Subject, StringComparer.Ordinal);

    // Uses the highest count for each crashing member, because a member that started later has seen fewer crashes.
    private IEnumerable<AnalysisFinding> FindCrashLoops() => Members
        .SelectMany(member => member.Report?.CrashLoops?.AsEnumerable() ?? [])
        .GroupBy(loop => loop.Key, loop => loop.Value, StringComparer.Ordinal)
        .OrderBy(counts => counts.Key, StringComparer.Ordinal)
        .Select(counts => CreateFinding(
            HealthProblem.CrashLoop,
            counts.Key,
            $"{counts.Key} keeps crashing: it has restarted {counts.Max()} times without a graceful leave in the last "
                + $"{CrashHistory.Window.TotalMinutes} minutes."));

    // Returns one finding for each missing member, and one for each problem however many members have it.
    private IEnumerable<AnalysisFinding> FindMemberProblems(Func<string, bool> seesGroup)
    {
        MemberStatus[] missing = [.. Members.Where(member => member.Report is null)];
        foreach (MemberStatus member in missing)
        {
            string message = $"{member.Error?.TrimEnd('.')}. The analysis omits {member.Member.Name}.";
            string code = member.State is "slow" ? HealthProblem.SlowMember : HealthProblem.UnreachableMembers;
            yield return CreateFinding(code, member.Member.Name, message);
        }

        var problems = Members
            .SelectMany(member => member.Report?.Problems ?? [], (member, problem) => (member.Member.Name, problem))
            .Where(each => missing.Length == 0 || each.problem.Code is not HealthProblem.UnreachableMembers)
            .Where(each => each.problem.Group is not { } group || seesGroup(group))
            .GroupBy(each => each.problem, each => each.Name);
        foreach (IGrouping<HealthProblem, string> names in problems)
        {
            (string code, string message) = names.Key;
            if (code is not HealthProblem.SlowMember) message = $"On {string.Join(", ", names)}: {message}";
            string? member = names.ToArray() is [var only] ? only : null;
            yield return CreateFinding(names.Key with { Message = message }, member);
        }
    }
}

/// <summary>The statistics of one cache group in the whole cluster.</summary>
/// <param name="Totals">The sum of the statistics of the members that sent a report.</param>
/// <param name="HotKeys">The most frequently read keys, highest rate first.</param>
/// <param name="MissingMembers">The members that sent no report, so that their statistics are missing.</param>
internal sealed record GroupSummary(
    GroupTotals Totals, IReadOnlyList<HotKeyReport> HotKeys, IReadOnlyList<string> MissingMembers);

/// <summary>One member as the node that collects reports sees it, together with the member's own report.</summary>
/// <param name="Member">The member's entry in the member list.</param>
/// <param name="State">The result of <see cref="DescribeState"/>, or <c>slow</c>.</param>
/// <param name="AssignedSlots">The number of slots that the collecting node's slot table assigns to the member.</param>
internal sealed record MemberStatus(Member Member, string State, int AssignedSlots)
{
    /// <summary>The member's report, or null if none arrived.</summary>
    public MemberReport? Report { get; init; }

    /// <summary>The reason why <see cref="Report"/> is null, or null if the report arrived.</summary>
    public string? Error { get; init; }

    /// <summary>The time that the request and the report spent in transit.</summary>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>
    /// How far the member's wall clock is ahead of the collecting node's, or behind it if negative. The error of the
    /// measurement is at most half of <see cref="RoundTrip"/>.
    /// </summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>
    /// Returns <c>leaving</c> or <c>unreachable</c> if this node's link to a member says so, and otherwise the state
    /// in the member list, such as <c>alive</c> or <c>suspect</c>.
    /// </summary>
    public static string DescribeState(Member member, ClusterView view) => view.FindLink(member.Name) switch
    {
        { IsLeaving: true } => "leaving",
        { State: LinkState.Down } => "unreachable",
        _ => SnakeCase<MemberState>.Of(member.State),
    };
}
