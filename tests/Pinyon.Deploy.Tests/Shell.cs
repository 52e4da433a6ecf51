using System.Diagnostics;
using Pinyon.TestKit;

namespace Pinyon.Deploy.Tests;

/// <summary>Runs bash scripts in the repository root.</summary>
/// <param name="before">The command prefix that starts bash elsewhere, such as in a container.</param>
/// <param name="preparation">The commands that run before each script.</param>
internal sealed class Shell(string[] before, string preparation)
{
    public static string Root { get; } = FindRoot(AppContext.BaseDirectory);

    /// <summary>A shell on this machine, without the variables that the test runner set for its own build.</summary>
    public static Shell Local { get; } =
        new([], $"unset MSBuildExtensionsPath MSBuildSDKsPath MSBUILD_EXE_PATH; cd {Quote(Root)}");

    public static string Quote(string word) => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <summary>Skips the test unless these programs are installed.</summary>
    public static void Needs(params string[] programs)
    {
        foreach (string program in programs) Tier.RequireProgram(program);
    }

    /// <summary>Returns a root shell in a container of this shell's engine.</summary>
    public Shell In(string container) => new(
        [.. before, "bash", "-c", $"{preparation}; exec podman exec {container} \"$@\"", "-"], "sudo() { \"$@\"; }");

    public RunningProcess Start(string script)
    {
        string[] words = [.. before, "bash", "-euo", "pipefail", "-c", $"exec 2>&1; {preparation}\n{script}"];
        return RunningProcess.Start(words[0], words[1..]);
    }

    /// <summary>Returns the output; the test fails with it if any command fails.</summary>
    public async Task<string> RunAsync(string script, int minutes = 2)
    {
        await using RunningProcess process = Start(script);
        process.WaitTimeout = TimeSpan.FromMinutes(minutes);
        Task<int> exit = process.ExitAsync(CancellationToken.None);
        await Task.WhenAny(exit);
        if (exit.IsCanceled)
        {
            // Disposal waits for the end of the output, which a surviving child would keep open.
            using var root = Process.GetProcessById(process.Id);
            root.Kill(entireProcessTree: true);
            Assert.Fail($"{script}\n--- did not end:\n{process.Output}");
        }

        (await exit).ShouldBe(0, $"{script}\n--- failed:\n{process.Output}");
        return process.Output;
    }

    private static string FindRoot(string directory) =>
        File.Exists(Path.Combine(directory, "Pinyon.slnx"))
            ? directory
            : FindRoot(Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(directory))!);
}
