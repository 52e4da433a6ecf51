using System.Xml.Linq;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks that all packages are pinned, so that the repository builds the same on every machine.</summary>
public sealed class PackageVersionTests
{
    [Fact]
    public void Every_package_version_is_pinned() =>
        LooseVersions(SourceTree.Current.Files.Single(file => file.Path == "Directory.Packages.props")).ShouldBeNone();

    [Fact]
    public void A_version_range_is_reported_as_not_pinned() =>
        LooseVersions(new SourceFile("p", "<P><PackageVersion Include='A' Version='1.0' /></P>"))
            .ShouldHaveSingleItem().ShouldContain("A 1.0");

    private static IEnumerable<string> LooseVersions(SourceFile file) =>
        from package in XDocument.Parse(file.Text).Descendants("PackageVersion")
        let version = package.Attribute("Version")!.Value
        where !(version.StartsWith('[') && version.EndsWith(']') && !version.Contains(',', StringComparison.Ordinal))
        select $"{file.Path}: {package.Attribute("Include")!.Value} {version} is not pinned as [version]";
}
