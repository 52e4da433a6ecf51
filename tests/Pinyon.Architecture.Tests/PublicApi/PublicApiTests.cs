using System.Reflection;
using Pinyon.Architecture.Tests.Dependencies;

namespace Pinyon.Architecture.Tests.PublicApi;

/// <summary>Compares the public API of each library with its approved text.</summary>
/// <remarks>
/// <c>PINYON_APPROVE=1 ./test.sh integration Architecture</c> updates the approved text, so that a review shows it.
/// </remarks>
public sealed class PublicApiTests
{
    private static bool Approving => Environment.GetEnvironmentVariable("PINYON_APPROVE") == "1";

    public static TheoryData<string> Libraries =>
        [.. SourceTree.Current.Projects.Where(project => project.IsLibrary).Select(project => project.Name)];

    private static IEnumerable<Type> PublicTypes => SourceTree.Current.Projects.Where(project => project.IsLibrary)
        .SelectMany(project => Assembly.Load(project.Name).GetExportedTypes());

    [Theory]
    [MemberData(nameof(Libraries))]
    public void The_public_API_of_each_library_matches_the_approved_text(string library)
    {
        string path = Path.Combine(
            SourceTree.Current.Root, "tests", "Pinyon.Architecture.Tests", "PublicApi", library + ".txt");
        string actual = ApiText.Write(Assembly.Load(library));
        if (Approving)
            File.WriteAllText(path, actual);

        LineDifference.Between(File.Exists(path) ? File.ReadAllText(path) : "", actual).ShouldBeNone();
    }

    [Fact]
    public void Public_types_use_exactly_the_documented_namespaces() =>
        PublicTypes.Select(type => type.Namespace).Distinct(StringComparer.Ordinal)
            .ShouldBe([.. TypeFolders.PublicNamespaces, "Pinyon.Aspire", "Pinyon.Testing"], ignoreOrder: true);

    // Another parameter in a positional record would break every caller that constructs or deconstructs it.
    [Fact]
    public void No_public_type_is_a_positional_record() =>
        PublicTypes.Where(type => type.GetMethod("Deconstruct") is not null).ShouldBeEmpty();

    [Fact]
    public void Implementation_assemblies_export_only_the_eviction_enums()
    {
        Assembly.Load("Pinyon.Peering").GetExportedTypes().ShouldBeEmpty();
        Assembly.Load("Pinyon.Store").GetExportedTypes()
            .ShouldBe([typeof(EvictionPolicyKind), typeof(EvictionScope)], ignoreOrder: true);
    }

    [Fact]
    public void The_API_text_includes_types_in_Microsoft_namespaces()
    {
        var host = Assembly.Load("Microsoft.Extensions.Hosting.Abstractions");

        ApiText.Write(host).ShouldContain("public interface IHostedService");
    }

    [Fact]
    public void The_API_diff_lists_removed_and_added_lines() =>
        LineDifference.Between(
            "N\n{\n    A\n    {\n        x\n        y\n    }\n    B\n    {\n        x\n    }\n}\n",
            "N\n{\n    A\n    {\n        x\n        z\n    }\n    B\n    {\n        x\n    }\n}\n")
            .ShouldBe(["- N … A … y", "+ N … A … z"]);
}
