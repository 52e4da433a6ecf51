namespace Pinyon.TestKit.Processes;

/// <summary>Finds the build of a Pinyon program that the tests should start.</summary>
internal static class Programs
{
    /// <summary>Returns the words that start a program.</summary>
    /// <param name="variable">An environment variable that may have the path of an executable or an assembly.</param>
    /// <param name="assembly">The file next to the tests that is started if the variable is not set.</param>
    public static string[] GetCommand(string variable, string assembly)
    {
        string? path = Environment.GetEnvironmentVariable(variable);
        if (string.IsNullOrEmpty(path)) path = Path.Combine(AppContext.BaseDirectory, assembly);
        return path.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet", path] : [path];
    }
}
