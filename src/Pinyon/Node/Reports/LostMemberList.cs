namespace Pinyon.Reports;

/// <summary>Converts between the names of lost members and the problem in which a diagnosis lists them.</summary>
/// <remarks>
/// A <see cref="MemberReport"/> has these names only in the problem's message, so members of all versions must keep the
/// form of that message.
/// </remarks>
internal static class LostMemberList
{
    private const string Prefix = "Recently lost without a graceful leave: ";
    private const string Separator = ", ";

    /// <summary>Returns the problem that names the given members.</summary>
    public static HealthProblem ToProblem(IEnumerable<string> names) =>
        new(HealthProblem.LostMembers, $"{Prefix}{string.Join(Separator, names.Order(StringComparer.Ordinal))}.");

    /// <summary>Returns the names of the members that a diagnosis reports as lost.</summary>
    public static IEnumerable<string> Read(MemberReport diagnosis) => diagnosis.Problems
        .Where(problem => problem.Code is HealthProblem.LostMembers)
        .Select(problem => problem.Message)
        .Where(message => message.StartsWith(Prefix, StringComparison.Ordinal) && message.EndsWith('.'))
        .SelectMany(message => message[Prefix.Length..^1].Split(Separator));
}
