using System.Xml.Linq;

namespace Pinyon.Architecture.Tests;

/// <summary>The contents of a .csproj file.</summary>
/// <param name="Path">The path of the file, relative to the repository root.</param>
/// <param name="References">The referenced projects, without folder and extension.</param>
/// <param name="Packages">The referenced packages.</param>
/// <param name="Frameworks">The referenced shared frameworks, other than .NET itself.</param>
/// <param name="Assembly">The name of the output assembly, without extension.</param>
/// <param name="IsLibrary">Whether the project is packable, and is not a tool.</param>
internal sealed record ProjectFile(
    string Path,
    IReadOnlyList<string> References,
    IReadOnlyList<string> Packages,
    IReadOnlyList<string> Frameworks,
    string Assembly,
    bool IsLibrary)
{
    private const string AspNetCore = "Microsoft.AspNetCore.App";

    public string Name => System.IO.Path.GetFileNameWithoutExtension(Path);

    public string Folder => System.IO.Path.GetDirectoryName(Path)!.Replace('\\', '/');

    /// <summary><c>src</c>, <c>tests</c>, <c>bench</c> or <c>samples</c>.</summary>
    public string Area => Path.Split('/')[0];

    public bool IsWeb => Frameworks.Contains(AspNetCore + " (web)", StringComparer.Ordinal);

    public static ProjectFile Read(SourceFile file)
    {
        XElement xml = XDocument.Parse(file.Text).Root!;
        string[] implied = xml.Attribute("Sdk")?.Value == "Microsoft.NET.Sdk.Web" ? [AspNetCore + " (web)"] : [];
        bool isPackable = !xml.Descendants("IsPackable").Any(element => element.Value == "false");
        return new ProjectFile(
            file.Path,
            [.. Included(xml, "ProjectReference").Select(path => System.IO.Path.GetFileNameWithoutExtension(path))],
            [.. Included(xml, "PackageReference")],
            [.. Included(xml, "FrameworkReference"), .. implied],
            xml.Descendants("AssemblyName").SingleOrDefault()?.Value
                ?? System.IO.Path.GetFileNameWithoutExtension(file.Path),
            file.IsUnder("src") && isPackable && !xml.Descendants("PackAsTool").Any());
    }

    private static IEnumerable<string> Included(XElement xml, string element) =>
        xml.Descendants(element).Select(item => item.Attribute("Include")?.Value.Replace('\\', '/') ?? "?");
}
