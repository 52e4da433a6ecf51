namespace Pinyon.Cli;

/// <summary>Ends a command with an error message and an exit code.</summary>
/// <param name="exitCode">The exit code of the process.</param>
/// <param name="message">One line that describes the error.</param>
/// <param name="hint">A second line that tells the user what to do, or null.</param>
internal class CommandException(ExitCode exitCode, string message, string? hint = null) : Exception(message)
{
    public ExitCode ExitCode => exitCode;

    public string? Hint => hint;
}
