using Pinyon.Cli.Doctor.Checks;

namespace Pinyon.Cli.Doctor;

/// <summary>The results of all checks. It is also the JSON output of <c>pinyon doctor</c>.</summary>
/// <param name="CheckedMembers">The number of members that sent a report.</param>
/// <param name="Checks">The result of each check.</param>
internal sealed record Diagnosis(int CheckedMembers, IReadOnlyList<CheckResult> Checks)
{
    public int Errors => Count(Severity.Error);

    public int Warnings => Count(Severity.Warning);

    public bool Healthy => Errors + Warnings == 0;

    private int Count(Severity severity) =>
        Checks.SelectMany(check => check.Findings).Count(finding => finding.Severity == severity);
}

/// <summary>The result of one check.</summary>
/// <param name="Name">The name of the check, such as <c>clocks</c>.</param>
/// <param name="Findings">The problems, most serious first. Empty if the check has passed.</param>
internal sealed record CheckResult(string Name, IReadOnlyList<Finding> Findings);
