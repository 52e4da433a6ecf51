namespace Pinyon.Cli.Doctor.Checks;

/// <summary>One problem that a check has found.</summary>
/// <param name="Severity">How serious the problem is.</param>
/// <param name="Message">A description of the problem that names the affected members.</param>
/// <param name="Fix">The action that solves the problem.</param>
internal sealed record Finding(Severity Severity, string Message, string Fix);
