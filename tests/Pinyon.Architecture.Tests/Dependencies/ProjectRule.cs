namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The allowed references of a project under <c>src</c>.</summary>
/// <param name="Project">The project's name.</param>
/// <param name="References">The projects that it may reference.</param>
/// <param name="Packages">The packages that it may reference, besides the analyzers that every project has.</param>
/// <param name="Frameworks">The shared frameworks that it may reference.</param>
internal sealed record ProjectRule(string Project, string[] References, string[] Packages, string[] Frameworks)
{
    /// <summary>Returns a message for each reference of the project that this rule does not allow.</summary>
    public IEnumerable<string> FindViolations(ProjectFile project) =>
    [
        .. Beyond(project.References, References, "the project"),
        .. Beyond(project.Packages, Packages, "the package"),
        .. Beyond(project.Frameworks, Frameworks, "the framework"),
    ];

    private IEnumerable<string> Beyond(IEnumerable<string> used, string[] granted, string what) =>
        used.Except(granted, StringComparer.Ordinal).Select(name => $"{Project} may not reference {what} {name}");
}
