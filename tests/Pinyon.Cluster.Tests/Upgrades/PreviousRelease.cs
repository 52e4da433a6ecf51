using Pinyon.Cluster.Tests.Applications;

namespace Pinyon.Cluster.Tests.Upgrades;

/// <summary>Builds the previous release with tests/previous-release.sh, which names its revision.</summary>
public sealed class PreviousRelease : IAsyncLifetime
{
    private const string Framework = "net11.0";

    internal Build Build { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        await using var script = RunningProcess.Start(Path.Combine(RunScript.Root, "tests", "previous-release.sh"));
        script.WaitTimeout = TimeSpan.FromMinutes(20);
        (await script.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, script.Output);
        string root = script.Output.Split('\n')[^1];
        Build = new Build(
            "the previous release",
            ["dotnet", $"{root}/src/Pinyon.Server/bin/Release/{Framework}/pinyon-server.dll"],
            Build.GetApplication(root, $"Release/{Framework}"));
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}

/// <summary>The programs of one revision.</summary>
/// <param name="Name">Names the revision in messages.</param>
/// <param name="Server">The words that start the server.</param>
/// <param name="Application">The assembly of tests/Pinyon.UpgradeApp.</param>
internal sealed record Build(string Name, IReadOnlyList<string> Server, string Application)
{
    public static Build WorkingTree { get; } = new(
        "the working tree",
        ServerNode.Command,
        GetApplication(RunScript.Root, $"{SamplesTests.Configuration}/net11.0"));

    public static string GetApplication(string root, string output) =>
        $"{root}/tests/Pinyon.UpgradeApp/bin/{output}/Pinyon.UpgradeApp.dll";
}
