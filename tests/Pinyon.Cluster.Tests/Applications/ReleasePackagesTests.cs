using System.Reflection.PortableExecutable;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>The packages of <c>./build.sh pack</c>, which contain ReadyToRun code.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "release")]
public sealed class ReleasePackagesTests(ReleasePackagesTests.ReleaseApplication application)
    : IClassFixture<ReleasePackagesTests.ReleaseApplication>
{
    private const string Program = """
        using Microsoft.Extensions.Caching.Hybrid;
        using Pinyon;

        using IHost member = await StartAsync($"Pinyon:PeerEndpoint={args[0]}");
        using IHost client = await StartAsync($"Pinyon:Servers={args[0]}");
        await client.Services.GetRequiredService<HybridCache>().SetAsync("pine", "nut");
        string value = await member.Services.GetRequiredService<HybridCache>()
            .GetOrCreateAsync("pine", _ => ValueTask.FromResult("missing"));
        Console.WriteLine($"The value is {value}.");
        if (args.Length > 1) Console.Write(File.ReadAllText(args[1]));

        static async Task<IHost> StartAsync(string setting)
        {
            HostApplicationBuilder builder = Host.CreateApplicationBuilder([setting]);
            builder.AddPinyon().AddHybridCache();
            IHost host = builder.Build();
            await host.StartAsync();
            return host;
        }
        """;

    [Fact]
    public async Task A_portable_application_loads_four_precompiled_assemblies()
    {
        string output = await PublishAndRunAsync("", fileToPrint: "/proc/self/maps");

        string[] assemblies =
        [
            .. output.Split().Where(word => word.Contains("/Pinyon.", StringComparison.Ordinal)).Distinct(),
        ];
        assemblies.Length.ShouldBe(4);
        foreach (string assembly in assemblies)
        {
            using var image = new PEReader(File.OpenRead(assembly));
            image.PEHeaders.CorHeader!.ManagedNativeHeaderDirectory.Size.ShouldBePositive(assembly);
        }
    }

    [Theory]
    [InlineData("PublishReadyToRun")]
    [InlineData("PublishSingleFile")]
    [InlineData("PublishTrimmed")]
    [InlineData("PublishAot")]
    public async Task An_application_publishes_without_warnings_and_runs(string mode)
    {
        if (mode == "PublishAot") Tier.RequireProgram("gcc");
        await PublishAndRunAsync($"--use-current-runtime -p:{mode}=true");
    }

    private async Task<string> PublishAndRunAsync(string options, string fileToPrint = "")
    {
        await File.WriteAllTextAsync(
            Path.Combine(application.Folder, "Program.cs"), Program, TestContext.Current.CancellationToken);
        string output = await application.RunAsync($"""
            rm -rf bin obj ../published
            dotnet publish -v quiet -warnaserror -o ../published {options}
            export DOTNET_ROOT=$(dirname "$(realpath "$(command -v dotnet)")")
            ../published/Shop 127.0.0.1:{Ports.Next()} {fileToPrint}
            """);
        output.ShouldContain("The value is nut.");
        return output;
    }

    public sealed class ReleaseApplication : NewApplication
    {
        // These commands use the repository's package cache, which thereby gets the compilers for publishing.
        protected override Task PackAsync(string documentedCommand) => RunAsync($"""
            export NUGET_PACKAGES='{PackageCache}'
            '{RunScript.Root}/build.sh' restore-native
            '{RunScript.Root}/build.sh' pack '{Feed}'
            """);
    }
}
