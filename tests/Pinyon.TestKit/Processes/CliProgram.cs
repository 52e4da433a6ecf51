namespace Pinyon.TestKit.Processes;

/// <summary>The <c>pinyon</c> command as a separate process.</summary>
internal static class CliProgram
{
    /// <summary>
    /// The words that start the command: the program that the build copied next to the tests, or the one in
    /// PINYON_CLI_PROGRAM. <c>./test.sh all</c> uses that variable to test the native executable.
    /// </summary>
    public static IReadOnlyList<string> Command { get; } =
        Environment.GetEnvironmentVariable("PINYON_CLI_PROGRAM") is { Length: > 0 } program
            ? [program]
            : ["dotnet", Path.Combine(AppContext.BaseDirectory, "Pinyon.Cli.dll")];
}
