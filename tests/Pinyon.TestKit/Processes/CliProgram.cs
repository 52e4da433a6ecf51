namespace Pinyon.TestKit.Processes;

/// <summary>The <c>pinyon</c> command as a separate process.</summary>
internal static class CliProgram
{
    /// <summary>
    /// The words that start the command: the program that the build copied next to the tests, or the one in
    /// PINYON_CLI_PROGRAM. With that variable, test.sh selects the precompiled command or the native executable.
    /// </summary>
    public static IReadOnlyList<string> Command { get; } = Programs.GetCommand("PINYON_CLI_PROGRAM", "Pinyon.Cli.dll");
}
