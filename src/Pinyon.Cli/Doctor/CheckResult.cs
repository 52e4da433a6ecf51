using Pinyon.Cli.Doctor.Checks;

namespace Pinyon.Cli.Doctor;

/// <summary>The result of one check.</summary>
/// <param name="Name">The name of the check, such as <c>clocks</c>.</param>
/// <param name="Findings">The problems, most serious first. Empty if the check has passed.</param>
internal sealed record CheckResult(string Name, IReadOnlyList<Finding> Findings);
