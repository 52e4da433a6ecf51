using System.IO.Compression;
using System.Xml.Linq;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>The packages, as a newcomer gets them.</summary>
[Collection(SamplesTests.Alone)]
[Trait("Tier", "full")]
public sealed class PackagesTests(NewApplication application) : IClassFixture<NewApplication>
{
    public static TheoryData<string> Libraries =>
    [
        .. new DirectoryInfo(Path.Combine(RunScript.Root, "src")).GetDirectories()
            .Where(folder => folder.Name is not ("Pinyon.Server" or "Pinyon.Resp" or "Pinyon.Cli"))
            .Where(folder => folder.GetFiles("*.csproj").Length > 0)
            .Select(folder => folder.Name),
    ];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Newcomer_FollowingTheGuideOfHybridCache_SeesOneLoadInTwoInstances()
    {
        const string page = "dotnet/hybridcache.md";
        (string one, string two) = ($":{Ports.Next()}", $":{Ports.Next()}");
        string[] scripts =
            [.. NewApplication.BlocksOf(page, "sh").Select(text => text.Replace(":5001", one).Replace(":5002", two))];
        await File.WriteAllTextAsync(
            Path.Combine(application.Folder, "Program.cs"), NewApplication.BlocksOf(page, "csharp")[0], Token);
        string[] terminals = scripts[0].Split('\n');
        RunningProcess first = application.Start(terminals[0]);
        await first.LineAsync("Application started", Token);
        await application.Start(terminals[1]).LineAsync("Application started", Token);
        await first.LineAsync("Finished migrating to", Token);

        string[] answers = (await application.RunAsync($"exec 2>/dev/null\n{scripts[1]}")).Split('\n');

        answers.ShouldAllBe(answer => answer.StartsWith("pine was loaded by process "));
        answers.ShouldBe([answers[0], answers[0], answers[2], answers[2]]);
        answers[2].ShouldNotBe(answers[0]);
    }

    [Fact]
    public async Task Newcomer_FollowingTheGuideOfClients_ChangesNoCode()
    {
        string url = $"http://127.0.0.1:{Ports.Next()}";
        string[] terminals =
            NewApplication.BlocksOf("dotnet/client.md", "sh")[0].Replace("7946", $"{Ports.Next()}").Split('\n');
        string program = NewApplication.BlocksOf("dotnet/hybridcache.md", "csharp")[0];
        await File.WriteAllTextAsync(Path.Combine(application.Folder, "Program.cs"), program, Token);
        string command = $"'{string.Join("' '", ServerNode.Command)}' --http {Ports.Next()}";
        RunningProcess server = application.Start(terminals[0].Replace("pinyon-server", command));
        await server.LineAsync("is ready", Token);
        RunningProcess client = application.Start(terminals[1].Replace("dotnet run", $"dotnet run --urls {url}"));
        await client.LineAsync("Application started", Token);

        (await application.RunAsync($"curl -s {url}/pine")).ShouldStartWith("pine was loaded");

        await server.LineAsync("declares the group hybrid", Token);
    }

    [Fact]
    public async Task Tool_InstalledAsTheGuideSays_IsCalledPinyonAndReadsAKey()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        string install = NewApplication.BlocksOf("server/cli.md", "sh")[0].Split('\n')[1]
            .Replace("--global", "--tool-path ../tools")
            .Replace("artifacts/packages", application.Feed);

        string output = await application.RunAsync($"""
            {install} >&2
            export PINYON_NODE={cluster.Nodes[0].Http} DOTNET_ROOT=$(dirname "$(realpath "$(command -v dotnet)")")
            ../tools/pinyon set pine nut
            echo "The value is $(../tools/pinyon get pine)."
            """);

        output.ShouldContain("The value is nut.");
    }

    [Theory]
    [MemberData(nameof(Libraries))]
    public void Package_OfALibrary_IsCompleteAndPinsOnlyOurOwn(string library)
    {
        string version = typeof(CacheGroup).Assembly.GetName().Version!.ToString(3);
        string file = Path.Combine(application.Feed, $"{library}.{version}");
        using ZipArchive package = ZipFile.OpenRead($"{file}.nupkg"), symbols = ZipFile.OpenRead($"{file}.snupkg");
        ILookup<string, XElement> manifest = XDocument.Load(package.GetEntry($"{library}.nuspec")!.Open())
            .Descendants().ToLookup(element => element.Name.LocalName);

        package.GetEntry(manifest["readme"].Single().Value).ShouldNotBeNull();
        package.GetEntry(manifest["icon"].Single().Value).ShouldNotBeNull();
        package.GetEntry($"lib/net10.0/{library}.xml").ShouldNotBeNull();
        symbols.GetEntry($"lib/net10.0/{library}.pdb").ShouldNotBeNull();
        manifest["description"].Single().Value.ShouldNotBe("Package Description");
        foreach (XElement dependency in manifest["dependency"])
        {
            bool isOurs = dependency.Attribute("id")!.Value.StartsWith("Pinyon", StringComparison.Ordinal);
            dependency.Attribute("version")!.Value.StartsWith('[').ShouldBe(isOurs, $"{dependency}");
        }
    }
}
