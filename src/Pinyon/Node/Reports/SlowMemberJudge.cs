namespace Pinyon.Reports;

/// <summary>Decides which end of a slow link is the cause: a member is slow if most of its links are.</summary>
internal static class SlowMemberJudge
{
    private static readonly string Symptom = $"take more than {SlowLinkMonitor.Threshold.TotalMilliseconds} ms";

    /// <summary>Describes a node's slow links without knowing the views of other members.</summary>
    /// <remarks>Nearly slow links count, because the links of a slow node do not all become slow at once.</remarks>
    public static string DescribeOwnView(string self, string[] slowLinks, int nearlySlowLinks, int links)
    {
        if (links == 1) return DescribeUndecided([self, .. slowLinks]);
        return IsMajority(Math.Max(slowLinks.Length, nearlySlowLinks), links)
            ? DescribeMember(self)
            : $"Most pings from this node to {string.Join(", ", slowLinks)} {Symptom}.";
    }

    /// <summary>Replaces each member's own view of slow links with the result of all views.</summary>
    public static MemberStatus[] Combine(MemberStatus[] rows)
    {
        // A link is slow if either end says so.
        string[] members = [.. rows.Where(row => row.State is not "client").Select(row => row.Member.Name)];
        ILookup<string, string> slowLinks = rows
            .SelectMany(
                row => (row.Report?.SlowLinks ?? []).Intersect(members, StringComparer.Ordinal),
                (row, other) => (From: row.Member.Name, To: other))
            .SelectMany(link => new[] { link, (From: link.To, To: link.From) })
            .Distinct()
            .ToLookup(link => link.From, link => link.To, StringComparer.Ordinal);

        // If most members seem slow, the cause is their common load or network.
        bool areMostSlow = members.Count(HasMostlySlowLinks) > members.Length / 2;
        return Array.ConvertAll(rows, Judge);

        bool IsSlow(string name) => !areMostSlow && HasMostlySlowLinks(name);

        bool HasMostlySlowLinks(string name) => IsMajority(slowLinks[name].Count(), members.Length - 1);

        bool IsUndecided(string name) => !IsSlow(name) && !slowLinks[name].All(IsSlow);

        MemberStatus Judge(MemberStatus row)
        {
            const string Code = HealthProblem.SlowMember;
            string name = row.Member.Name;
            if (IsSlow(name) && row.State is "alive") row = row with { State = "slow" };
            if (row.Report is not { } report)
            {
                return row.State is "slow" ? row with { Error = $"{DescribeMember(name)} {row.Error}" } : row;
            }

            List<HealthProblem> problems = [.. report.Problems.Where(problem => problem.Code is not Code)];
            if (IsSlow(name)) problems.Add(new(Code, DescribeMember(name)));
            if (IsUndecided(name)) problems.Add(new(Code, DescribeUndecided(members.Where(IsUndecided))));
            return row with { Report = report with { Problems = problems } };
        }
    }

    private static bool IsMajority(int slowLinks, int links) =>
        slowLinks > Math.Max(1, Math.Min(links, SlowLinkMonitor.MaxWatchedLinks) / 2);

    private static string DescribeMember(string name) =>
        $"{name} is slow: most pings between it and the other members {Symptom}.";

    private static string DescribeUndecided(IEnumerable<string> names) =>
        $"Most pings between {string.Join(" and ", names.Order(StringComparer.Ordinal))} {Symptom}. At least one "
        + "is slow, or the network between them.";
}
