using System.Diagnostics;
using System.Reflection;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>
/// An application outside the repository that references Pinyon's packages, created as docs/start/dotnet.md
/// describes.
/// </summary>
/// <remarks>
/// The application has its own package cache and uses no registry. Other packages come from this build's cache.
/// </remarks>
public class NewApplication : IAsyncLifetime
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("pinyon-new-");
    private readonly List<RunningProcess> _started = [];

    public string Folder => Path.Combine(_root.FullName, "Shop");

    public string Feed => Path.Combine(_root.FullName, "packages");

    /// <summary>The options with which <c>dotnet pack</c> uses the assemblies that were built with the tests.</summary>
    public static string UseExistingBuild => $"--no-build -m:1 -c {SamplesTests.Configuration}";

    /// <summary>The folder of the packages that the repository's build has restored.</summary>
    public static string PackageCache => typeof(NewApplication).Assembly
        .GetCustomAttributes<AssemblyMetadataAttribute>().Single(item => item.Key == "NuGetPackageRoot").Value!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>The blocks of a page that are in one language.</summary>
    public static string[] BlocksOf(string page, string language) =>
    [
        .. File.ReadAllText(Path.Combine(RunScript.Root, "docs", page))
            .Split($"```{language}\n").Skip(1).Select(part => part.Split("\n```")[0]),
    ];

    public async ValueTask InitializeAsync()
    {
        Directory.CreateDirectory(Folder);
        string[] commands = BlocksOf("start/dotnet.md", "sh")[0].Split('\n', 2);
        await PackAsync(commands[0]);
        LinkOtherPackages();
        _root.CreateSubdirectory("company");
        await File.WriteAllTextAsync(
            Path.Combine(_root.FullName, "nuget.config"),
            """
            <configuration>
              <config><add key="globalPackagesFolder" value="cache" /></config>
              <fallbackPackageFolders><add key="others" value="others" /></fallbackPackageFolders>
              <packageSources><clear /><add key="company" value="company" /></packageSources>
            </configuration>
            """,
            Token);
        await RunAsync(commands[1]);
    }

    /// <summary>Runs commands in the application's folder, and returns their output.</summary>
    public async Task<string> RunAsync(string commands)
    {
        RunningProcess shell = Start(commands);
        (await shell.ExitAsync(Token)).ShouldBe(0, shell.Output);
        return shell.Output;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (RunningProcess shell in _started)
        {
            using Process? running = shell.HasExited ? null : Process.GetProcessById(shell.Id);
            running?.Kill(entireProcessTree: true);
            await shell.DisposeAsync();
        }

        _root.Delete(recursive: true);
        GC.SuppressFinalize(this);
    }

    internal RunningProcess Start(string commands)
    {
        var shell = RunningProcess.Start(
            "env", "--chdir", Folder, "--unset", "NUGET_PACKAGES", $"XDG_DATA_HOME={_root}", "DOTNET_NOLOGO=1",
            "UseSharedCompilation=false", "MSBUILDDISABLENODEREUSE=1", "Pinyon__RequestTimeout=30s",
            "bash", "-ec", commands);
        shell.WaitTimeout = TimeSpan.FromMinutes(10);
        _started.Add(shell);
        return shell;
    }

    /// <summary>Writes Pinyon's packages to <see cref="Feed"/>.</summary>
    protected virtual Task PackAsync(string documentedCommand) =>
        RunAsync($"{documentedCommand.Replace("../pinyon", $"'{RunScript.Root}'")} {UseExistingBuild}");

    // Does not link the whole cache, which may contain older Pinyon packages with the same version.
    private void LinkOtherPackages()
    {
        string others = _root.CreateSubdirectory("others").FullName;
        foreach (DirectoryInfo package in new DirectoryInfo(PackageCache).GetDirectories())
        {
            if (package.Name.StartsWith("pinyon", StringComparison.Ordinal)) continue;
            Directory.CreateSymbolicLink(Path.Combine(others, package.Name), package.FullName);
        }
    }
}
