namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>
/// Checks that project references go only in this direction: Server ► AspNetCore ► Peering ► Pinyon ► Pinyon.Store.
/// </summary>
public sealed class ProjectDependencyTests
{
    private static readonly ProjectRule[] Rules =
    [
        new("Pinyon.Store", [], [], []),
        new("Pinyon", ["Pinyon.Store"], [], []),
        new("Pinyon.Peering", ["Pinyon", "Pinyon.Store"], [], []),
        new("Pinyon.Etcd", ["Pinyon.AspNetCore"], ["Google.Protobuf", "Grpc.Net.Client", "Grpc.Tools"], []),
        new("Pinyon.AspNetCore", ["Pinyon.Peering", "Pinyon", "Pinyon.Store"], [], ["Microsoft.AspNetCore.App"]),
        new("Pinyon.EntityFrameworkCore", ["Pinyon.AspNetCore"], ["Microsoft.EntityFrameworkCore.Relational"], []),
        new("Pinyon.EntityFrameworkCore.PostgreSql", ["Pinyon.EntityFrameworkCore"], ["Npgsql"], []),
        new("Pinyon.FusionCache", ["Pinyon.AspNetCore"], ["ZiggyCreatures.FusionCache"], ["Microsoft.AspNetCore.App"]),
        new("Pinyon.Resp", ["Pinyon"], ["KeraLua", "System.IO.Hashing"], []),
        new("Pinyon.Server",
            ["Pinyon.AspNetCore", "Pinyon.Etcd", "Pinyon.Resp", "Pinyon", "Pinyon.Store"],
            [
                "System.CommandLine", "OpenTelemetry.Exporter.OpenTelemetryProtocol", "Microsoft.AspNetCore.OpenApi",
                "Google.Protobuf", "Grpc.AspNetCore.Server", "Grpc.HealthCheck", "Grpc.Net.Client",
                "Grpc.Reflection", "Grpc.Tools",
                "Microsoft.Data.Sqlite.Core", "MySqlConnector", "Npgsql", "SQLitePCLRaw.provider.sqlite3",
                "AWSSDK.Core", "AWSSDK.SecurityToken",
            ],
            ["Microsoft.AspNetCore.App (web)"]),
        new("Pinyon.Aspire", [], ["Aspire.Hosting", "Nerdbank.MessagePack"], []),
        new("Pinyon.Testing", ["Pinyon.AspNetCore"], [], []),
        new("Pinyon.Cli", [], ["Spectre.Console", "System.CommandLine", "System.IO.Hashing"], []),
    ];

    [Fact]
    public void Every_source_project_has_only_allowed_references() =>
        SourceTree.Current.Projects.Where(project => project.Area == "src").SelectMany(FindViolations).ShouldBeNone();

    [Fact]
    public void The_solution_contains_every_project()
    {
        string solution = SourceTree.Current.Files.Single(file => file.Path == "Pinyon.slnx").Text;

        SourceTree.Current.Projects
            .Where(project => !solution.Contains($"\"{project.Path}\"", StringComparison.Ordinal))
            .Select(project => $"{project.Path}: missing in Pinyon.slnx")
            .ShouldBeNone();
    }

    // Otherwise no tier of .ci/run would run the project's tests that have no trait.
    [Fact]
    public void Every_test_project_is_in_the_fast_tier_or_has_a_tier_for_its_assembly()
    {
        string root = SourceTree.Current.Root;
        string fastTier = File.ReadAllText(Path.Combine(root, "tests", "Fast.slnf"));

        SourceTree.Current.Projects
            .Where(project => project.Name.EndsWith(".Tests", StringComparison.Ordinal))
            .Where(project => !fastTier.Contains($"\"{project.Path}\"", StringComparison.Ordinal))
            .Where(project => !HasTier(Path.Combine(root, project.Folder, "AssemblyInfo.cs")))
            .Select(project => $"{project.Path}: missing in tests/Fast.slnf")
            .ShouldBeNone();

        static bool HasTier(string file) =>
            File.Exists(file) && File.ReadAllText(file).Contains("Trait(\"Tier\"", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Pinyon.Store", "<ProjectReference Include='../Pinyon/Pinyon.csproj' />", "the project Pinyon")]
    [InlineData("Pinyon.Store", "<PackageReference Include='Polly.Core' />", "the package Polly.Core")]
    [InlineData("Pinyon", "<FrameworkReference Include='Microsoft.AspNetCore.App' />", "the framework Microsoft.Asp")]
    [InlineData("Pinyon.Cli", "<ProjectReference Include='..\\Pinyon\\Pinyon.csproj' />", "the project Pinyon")]
    [InlineData("Pinyon.Server", "<ProjectReference Include='../../tests/Pinyon.TestKit.csproj' />", "Pinyon.TestKit")]
    [InlineData("Pinyon.New", "", "Pinyon.New has no rule")]
    public void A_project_with_a_forbidden_reference_is_reported(string name, string item, string fault)
    {
        SourceFile file = new($"src/{name}/{name}.csproj", $"<Project><ItemGroup>{item}</ItemGroup></Project>");

        FindViolations(ProjectFile.Read(file)).ShouldHaveSingleItem().ShouldContain(fault);
    }

    private static IEnumerable<string> FindViolations(ProjectFile project) =>
        Rules.SingleOrDefault(rule => rule.Project == project.Name)?.FindViolations(project)
            ?? [$"{project.Name} has no rule: a new project needs its line in this table"];
}
