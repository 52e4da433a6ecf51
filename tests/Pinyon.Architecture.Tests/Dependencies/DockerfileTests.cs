using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>
/// Checks the files that the Dockerfile copies before it restores packages. A mistake there would not fail the image
/// build: NuGet skips a missing project, and the compilation step downloads its packages after every edit.
/// </summary>
public sealed class DockerfileTests
{
    [Fact]
    public void The_restore_layer_has_every_file_that_selects_packages()
    {
        string[] projects = [.. WithReferences("Pinyon.Server").Union(WithReferences("Pinyon.Cli"))];
        IEnumerable<string> imports = SourceTree.Current.Files
            .Where(file => file.Folder is "" or "src" && IsImportedByProjects(file))
            .Select(file => file.Path);

        projects.Concat(imports).Except(FilesBeforeRestore().Select(file => file.Path)).ShouldBeEmpty();

        // The Dockerfile derives the folder of a project from its name.
        projects.ShouldAllBe(path => path == $"src/{Path.GetFileNameWithoutExtension(path)}/{Path.GetFileName(path)}");
    }

    [Fact]
    public void An_edit_of_source_code_does_not_repeat_the_restore() =>
        FilesBeforeRestore()
            .Where(file => file.IsUnder("src") || file.IsUnder("proto"))
            .Where(file => !file.HasExtension(".csproj", ".props", ".targets"))
            .Select(file => file.Path)
            .ShouldBeEmpty();

    private static bool IsImportedByProjects(SourceFile file) =>
        file.Name is "Directory.Build.props" or "Directory.Build.targets" or "Directory.Packages.props";

    /// <summary>Returns the paths of a project and of all projects that it references, directly or not.</summary>
    private static IEnumerable<string> WithReferences(string name)
    {
        ProjectFile project = SourceTree.Current.Projects.Single(each => each.Name == name);
        return project.References.SelectMany(WithReferences).Append(project.Path);
    }

    /// <summary>Returns the files that are copied before the first step that runs build.sh.</summary>
    private static IEnumerable<SourceFile> FilesBeforeRestore()
    {
        string[] sources = [.. SourceTree.Current.Files.Single(file => file.Path == "Dockerfile").Lines
            .TakeWhile(line => !line.Contains("bash build.sh", StringComparison.Ordinal))
            .Where(line => line.StartsWith("COPY ", StringComparison.Ordinal))
            .SelectMany(line => line.Split(' ')[1..^1])];
        return SourceTree.Current.Files.Where(file => sources.Any(source => Includes(source, file.Path)));
    }

    /// <summary>Returns whether a source of COPY, with its wildcards, names the file or a folder above it.</summary>
    private static bool Includes(string source, string path)
    {
        string pattern = Regex.Escape(source.TrimEnd('/')).Replace(@"\*", "[^/]*", StringComparison.Ordinal);
        return source == "." || Regex.IsMatch(path, $"^{pattern}(/|$)", RegexOptions.None, TimeSpan.FromSeconds(10));
    }
}
