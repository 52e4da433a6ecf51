using System.IO.Compression;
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
        using System.Text.Json.Serialization;
        using Microsoft.Extensions.Caching.Hybrid;
        using Pinyon;

        using IHost member = await StartAsync($"Pinyon:PeerEndpoint={args[0]}", $"Pinyon:Seeds={args[0]}");
        using IHost client = await StartAsync($"Pinyon:Servers={args[0]}");
        await client.Services.GetRequiredService<HybridCache>().SetAsync("pine", "nut");
        string value = await member.Services.GetRequiredService<HybridCache>()
            .GetOrCreateAsync("pine", _ => ValueTask.FromResult("missing"));
        Console.WriteLine($"The value is {value}.");
        Console.WriteLine("The loaders return {0}, {1} and {2}.",
            await member.Services.GetRequiredService<ITypedGroup<(string, int, DayOfWeek), string>>()
                .GetAsync(("a:b", 42, DayOfWeek.Monday)),
            await member.Services.GetRequiredService<ITypedGroup<Guid, string>>().GetAsync(Guid.Empty),
            await member.Services.GetRequiredService<ITypedGroup<int, int?>>().GetAsync(21));
        if (args.Length > 1) Console.Write(File.ReadAllText(args[1]));

        static async Task<IHost> StartAsync(params string[] settings)
        {
            HostApplicationBuilder builder = Host.CreateApplicationBuilder(settings);
            builder.Services.AddKeyedSingleton("cone", "scale");
            builder.AddPinyon().AddHybridCache().AddJsonContext(Numbers.Default)
                .AddGroup<(string, int, DayOfWeek), string>(
                    "orders",
                    ((string Tenant, int Id, DayOfWeek Day) key, [FromKeyedServices("cone")] string part) =>
                        $"{key.Tenant}/{key.Id}/{key.Day}/{part}")
                .AddGroup("names", (Guid id, IHostEnvironment _, CancellationToken _) => Task.FromResult("needle"))
                .AddBatchGroup<int, int?>("doubles", DoubleAsync);
            IHost host = builder.Build();
            await host.StartAsync();
            return host;
        }

        static async ValueTask<Dictionary<int, int>> DoubleAsync(List<int> numbers)
        {
            await Task.Yield();
            return numbers.ToDictionary(number => number, number => 2 * number);
        }

        [JsonSerializable(typeof(int?))]
        internal sealed partial class Numbers : JsonSerializerContext;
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
    [InlineData("Pinyon.EntityFrameworkCore")]
    [InlineData("Pinyon.EntityFrameworkCore.PostgreSql")]
    public void An_integration_with_a_database_is_precompiled_for_three_platforms(string name)
    {
        using ZipArchive package = ZipFile.OpenRead(Directory.GetFiles(application.Feed, $"{name}.?.*.nupkg").Single());

        foreach (string platform in (string[])["linux-x64", "linux-arm64", "win-x64"])
        {
            string path = $"runtimes/{platform}/lib/net11.0/{name}.dll";
            using Stream file = package.GetEntry(path).ShouldNotBeNull(path).Open();
            var content = new MemoryStream();
            file.CopyTo(content);
            content.Position = 0;
            using var image = new PEReader(content);
            image.PEHeaders.CorHeader!.ManagedNativeHeaderDirectory.Size.ShouldBePositive(platform);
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

    [Fact]
    public async Task The_server_tool_installs_as_documented_and_serves_a_key_a_script_and_the_dashboard()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        Tier.RequireProgram("redis-cli");
        string installation = NewApplication.BlocksOf("start/server.md", "sh")
            .Single(block => block.Contains("dotnet tool install", StringComparison.Ordinal))
            .Replace("./build.sh pack", "") // The fixture has run it.
            .Replace("--global", "--tool-path ../tools")
            .Replace("artifacts/packages", application.Feed);
        await application.RunAsync(installation);
        await ServerStartPageTests.FollowAsync(Path.Combine(application.Folder, "../tools"));
        (int http, int redis, int peer) = (Ports.Next(3), Ports.Next(3), Ports.Next(3));

        RunningProcess cluster = application.Start($"""
            export DOTNET_ROOT=$(dirname "$(realpath "$(command -v dotnet)")")
            exec ../tools/pinyon-server --local-cluster 3 --http {http} --resp {redis} --peer-listen {peer}
            """);
        await cluster.LineAsync("3 nodes are ready", token);

        using RestClient first = new(new($"http://127.0.0.1:{http}")), last = new(new($"http://127.0.0.1:{http + 2}"));
        (await first.SendAsync("PUT /v1/groups/default/keys/pine", "nut")).ShouldHaveStatus(204);
        (await last.SendAsync("GET /v1/groups/default/keys/pine")).Text.ShouldBe("nut");
        string script = "return redis.call('GET', KEYS[1]):upper()";
        (await application.RunAsync($"redis-cli -p {redis + 1} EVAL \"{script}\" 1 pine")).ShouldBe("NUT");
        (await last.SendAsync("GET /ui/")).ShouldHaveStatus(200).Text.ShouldContain("main.js");
        (await last.SendAsync("GET /ui/main.js")).ShouldHaveStatus(200);
        Signals.SendTerminate(cluster.Id);
        await cluster.ExitAsync(token);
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
        output.ShouldContain("The loaders return a:b/42/Monday/scale, needle and 42.");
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
