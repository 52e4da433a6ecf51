using System.IO.Compression;
using System.Xml.Linq;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>The packages, as a newcomer gets them.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "release")]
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
    public async Task Following_the_HybridCache_guide_makes_two_instances_share_one_load()
    {
        const string page = "start/dotnet.md";
        (string one, string two) = ($":{Ports.Next()}", $":{Ports.Next()}");
        string[] scripts =
            [.. NewApplication.BlocksOf(page, "sh").Select(text => text.Replace(":5001", one).Replace(":5002", two))];
        await File.WriteAllTextAsync(
            Path.Combine(application.Folder, "Program.cs"), NewApplication.BlocksOf(page, "csharp")[0], Token);
        string[] terminals = scripts[1].Split('\n');
        RunningProcess first = application.Start(terminals[0]);
        await first.LineAsync("Application started", Token);
        await application.Start(terminals[1]).LineAsync("Application started", Token);
        await first.LineAsync("Finished migrating to", Token);

        string[] answers = (await application.RunAsync($"exec 2>/dev/null\n{scripts[2]}")).Split('\n');

        answers.ShouldAllBe(answer => answer.StartsWith("pine was loaded by process "));
        answers.ShouldBe([answers[0], answers[0], answers[2], answers[2]]);
        answers[2].ShouldNotBe(answers[0]);
    }

    [Fact]
    public async Task Two_instances_of_the_group_example_in_the_README_share_one_load()
    {
        string[] ports = [$":{Ports.Next()}", $":{Ports.Next()}"];
        string program = NewApplication.BlocksOf("../README.md", "csharp").Single(block => block.Contains("AddGroup"));
        await File.WriteAllTextAsync(Path.Combine(application.Folder, "Program.cs"), program, Token);
        List<RunningProcess> instances = [];
        foreach (string terminal in NewApplication.BlocksOf("start/dotnet.md", "sh")[1].Split('\n'))
        {
            // The instances of this class's other tests run in the same folder, and must not join these.
            string command = terminal.Replace(":5001", ports[0]).Replace(":5002", ports[1]);
            instances.Add(application.Start($"Pinyon__ClusterName=readme {command}"));
            await instances[^1].LineAsync("Application started", Token);
        }

        await instances[0].LineAsync("Finished migrating to", Token);

        foreach (string port in ports)
        {
            (await application.RunAsync($"curl -s 127.0.0.1{port}/Tom")).Trim().ShouldBe("630");
            (await application.RunAsync($"curl -si 127.0.0.1{port}/Ann")).ShouldStartWith("HTTP/1.1 404");
        }

        await Wait.UntilAsync(() => instances.Any(instance => instance.Output.Contains("Loading Ann")));
        instances.Count(instance => instance.Output.Contains("Loading Tom")).ShouldBe(1);
    }

    [Fact]
    public async Task The_application_keeps_the_feeds_of_its_user() =>
        (await application.RunAsync("dotnet nuget list source")).ShouldContain("company [Enabled]");

    [Fact]
    public async Task The_embedding_guide_connects_three_instances_in_production()
    {
        string[] shownPorts = [":5001", ":5002", ":5003", ":7946", ":7947", ":7948"];
        var ports = shownPorts.ToDictionary(port => port, _ => $":{Ports.Next()}");
        await File.WriteAllTextAsync(Path.Combine(application.Folder, "Program.cs"), Blocks("csharp")[1], Token);
        await File.WriteAllTextAsync(
            Path.Combine(application.Folder, "appsettings.Production.json"), Blocks("json")[0], Token);
        string[] scripts = Blocks("sh");
        await application.RunAsync(scripts[0]);
        foreach (string terminal in scripts[1].Split('\n'))
        {
            await application.Start(terminal).LineAsync("Hosting environment: Production", Token);
        }

        // Repeat each check until it prints the documented output, because the cluster takes a moment to form.
        ShownCommand[] checks = ShownCommand.In($"```console\n{Blocks("console")[0]}\n```");
        checks.ShouldNotBeEmpty();
        foreach (ShownCommand check in checks)
        {
            check.ShouldHavePrinted(await application.RunAsync($"""
                until answer=$({check.Line} -s); [ "$answer" = '{check.Output[0]}' ] || ((SECONDS > 60))
                do sleep 0.2; done
                echo "$answer"
                """));
        }

        string[] answers = (await application.RunAsync($"{scripts[2]} -s")).Split('\n');
        answers[0].ShouldStartWith("pine was loaded by process ");
        answers.ShouldBe([answers[0], answers[0], answers[0]]);

        string[] Blocks(string language) =>
        [
            .. NewApplication.BlocksOf("dotnet/connecting.md", language)
                .Select(block => ports.Aggregate(block, (text, port) => text.Replace(port.Key, port.Value))),
        ];
    }

    [Fact]
    public async Task Following_the_client_guide_requires_no_code_change()
    {
        string url = $"http://127.0.0.1:{Ports.Next()}";
        string[] terminals = NewApplication.BlocksOf("dotnet/clients.md", "sh")
            .Single(block => block.Contains("--Pinyon:Servers=")).Replace("7946", $"{Ports.Next()}").Split('\n');
        string program = NewApplication.BlocksOf("start/dotnet.md", "csharp")[0];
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
    public async Task The_pinyon_tool_installs_as_documented_and_reads_a_key()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        string[] commands = NewApplication.BlocksOf("server/cli.md", "sh")[0]
            .Replace("src/", $"'{RunScript.Root}'/src/")
            .Replace("--global", "--tool-path ../tools")
            .Replace("artifacts/packages", application.Feed)
            .Split('\n');

        string output = await application.RunAsync($"""
            {commands[0]} {NewApplication.UseExistingBuild} >&2
            {commands[1]} >&2
            export PINYON_NODE={cluster.Nodes[0].Http} DOTNET_ROOT=$(dirname "$(realpath "$(command -v dotnet)")")
            ../tools/pinyon set pine nut
            echo "The value is $(../tools/pinyon get pine)."
            """);

        output.ShouldContain("The value is nut.");
    }

    [Fact]
    public async Task The_start_page_of_the_server_works_with_the_installed_tools()
    {
        string installation = NewApplication.BlocksOf("start/server.md", "sh")
            .Single(block => block.Contains("dotnet tool install", StringComparison.Ordinal))
            .Replace("./build.sh pack", "")
            .Replace("--global", "--tool-path ../start-tools")
            .Replace("artifacts/packages", application.Feed);
        await application.RunAsync($"""
            for tool in Pinyon.Server Pinyon.Cli; do
                dotnet pack '{RunScript.Root}'/src/$tool -o '{application.Feed}' {NewApplication.UseExistingBuild}
            done
            {installation}
            """);

        await ServerStartPageTests.FollowAsync(Path.Combine(application.Folder, "../start-tools"));
    }

    [Fact]
    public async Task A_solution_with_package_source_mapping_gets_the_packages_as_documented()
    {
        const string Page = "start/dotnet.md";
        var configuration = XElement.Parse("""
            <configuration>
              <config><add key="globalPackagesFolder" value="cache" /></config>
              <packageSources><clear /><add key="company" value="../company" /></packageSources>
              <packageSourceMapping>
                <packageSource key="company"><package pattern="*" /></packageSource>
              </packageSourceMapping>
            </configuration>
            """);
        var additions = XElement.Parse($"<additions>{NewApplication.BlocksOf(Page, "xml").Single()}</additions>");
        string command = NewApplication.BlocksOf(Page, "sh")[^1];
        await application.RunAsync("dotnet new web -o ../Existing/src/Shop --no-restore");

        // The source alone is not enough. The package cache is empty, because NuGet maps only what it downloads.
        await AddAsync("packageSources");
        (await application.RunAsync($"cd ../Existing; ! {command}")).ShouldContain("NU1101");
        await AddAsync("packageSourceMapping");
        await application.RunAsync($"cd ../Existing; {command}; dotnet restore src/Shop");

        Directory.Exists(Path.Combine(application.Folder, "../Existing/cache/pinyon.store")).ShouldBeTrue();

        Task AddAsync(string section)
        {
            configuration.Element(section)!.Add(additions.Element(section)!.Elements());
            string path = Path.Combine(application.Folder, "../Existing/nuget.config");
            return File.WriteAllTextAsync(path, $"{configuration}", Token);
        }
    }

    [Theory]
    [MemberData(nameof(Libraries))]
    public void Each_package_is_complete_and_pins_only_its_Pinyon_dependencies(string library)
    {
        string version = typeof(CacheGroup).Assembly.GetName().Version!.ToString(3);
        string file = Path.Combine(application.Feed, $"{library}.{version}");
        using ZipArchive package = ZipFile.OpenRead($"{file}.nupkg"), symbols = ZipFile.OpenRead($"{file}.snupkg");
        ILookup<string, XElement> manifest = XDocument.Load(package.GetEntry($"{library}.nuspec")!.Open())
            .Descendants().ToLookup(element => element.Name.LocalName);

        package.GetEntry(manifest["readme"].Single().Value).ShouldNotBeNull();
        package.GetEntry(manifest["icon"].Single().Value).ShouldNotBeNull();
        package.GetEntry($"lib/net11.0/{library}.xml").ShouldNotBeNull();
        symbols.GetEntry($"lib/net11.0/{library}.pdb").ShouldNotBeNull();
        manifest["description"].Single().Value.ShouldNotBe("Package Description");
        foreach (XElement dependency in manifest["dependency"])
        {
            string id = dependency.Attribute("id")!.Value;
            string range = dependency.Attribute("version")!.Value;
            bool usesInternals = id is "Microsoft.EntityFrameworkCore.Relational" or "Npgsql";
            if (usesInternals) range.ShouldMatch(@"^\[11\..*, 12\.0\.0-0\)$");
            else range.StartsWith('[').ShouldBe(id.StartsWith("Pinyon", StringComparison.Ordinal), $"{dependency}");
        }
    }
}
