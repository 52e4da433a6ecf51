namespace Pinyon.Cli.Output;

/// <summary>The progress of a long operation.</summary>
/// <param name="Text">A short description of the work done so far.</param>
/// <param name="Fraction">The completed part from 0 to 1, or null if the total is unknown.</param>
internal readonly record struct ProgressState(string Text, double? Fraction = null);
