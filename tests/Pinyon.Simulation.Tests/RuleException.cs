namespace Pinyon.Simulation.Tests;

/// <summary>The exception that is thrown when a simulated cluster breaks a guarantee.</summary>
/// <param name="rule">One line that names the broken rule.</param>
/// <param name="details">The observations that show the violation.</param>
internal sealed class RuleException(string rule, object details) : Exception($"{rule}\n{details}");
