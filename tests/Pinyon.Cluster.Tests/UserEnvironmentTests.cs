using Pinyon.Cluster.Tests.Applications;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs the first commands of the README and the guides on a machine that is set up differently.</summary>
[Collection(typeof(RunsAlone))]
public sealed class UserEnvironmentTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("pinyon-user-");

    public void Dispose() => _home.Delete(recursive: true);

    // NuGet reads the configuration of a parent folder like the user's. Two remote feeds cause warning NU1507. A
    // feed that is missing or down causes warning NU1801, because the user has chosen to ignore such feeds.
    [Fact]
    [Trait("Tier", "release")]
    public async Task The_scripts_build_with_several_NuGet_feeds()
    {
        string output = await RunAsync($"""
            cat >nuget.config <<END
            <configuration><packageSources>
              <clear />
              <add key="missing" value="missing" />
              <add key="mirror" value="{NewApplication.PackageCache}" />
              <add key="first" value="https://127.0.0.1:9/first/index.json" />
              <add key="second" value="https://127.0.0.1:9/second/index.json" />
            </packageSources></configuration>
            END
            mkdir pinyon
            tar -C '{RunScript.Root}' -c --exclude={"{.git,artifacts,bin,obj}"} . | tar -C pinyon -x
            export NUGET_PACKAGES=$PWD/packages RestoreIgnoreFailedSources=true NUGET_ENHANCED_MAX_NETWORK_TRY_COUNT=1
            pinyon/run.sh 1 --version
            pinyon/pinyon.sh --version
            dotnet restore pinyon/src/Libraries.slnf --disable-build-servers
            """);

        output.ShouldContain("warning NU1801");
        output.ShouldNotContain("NU1507");
    }

    // The launcher that the build creates looks for .NET in DOTNET_ROOT first, and so fails as if it had found none.
    [Fact]
    public async Task The_programs_on_the_PATH_need_only_the_dotnet_command()
    {
        string page = await File.ReadAllTextAsync(
            Path.Combine(RunScript.Root, "docs/start/server.md"), TestContext.Current.CancellationToken);
        ShownCommand[] commands = ShownCommand.In(page.Split("## Put the programs on your PATH")[1].Split("\n## ")[0]);

        await RunAsync($"""
            mkdir -p empty/host/fxr/10.0.0
            export DOTNET_ROOT=$PWD/empty
            unset "${"{!DOTNET_ROOT_@}"}"
            cd '{RunScript.Root}'
            {string.Join('\n', commands.Select(command => command.Line))}
            pinyon-server --version
            """);
    }

    private async Task<string> RunAsync(string script)
    {
        await using var shell = RunningProcess.Start(
            "env", "--chdir", _home.FullName, "-u", "MSBuildExtensionsPath", "-u", "MSBuildSDKsPath",
            "-u", "MSBUILD_EXE_PATH", "-u", "NuGetAudit", "bash", "-ec", script);
        shell.WaitTimeout = TimeSpan.FromMinutes(10);
        (await shell.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, shell.Output);
        return shell.Output;
    }
}
