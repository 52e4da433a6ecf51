namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The dependencies of all types under <c>src</c>, collected from both source code and metadata.</summary>
internal static class ProductUsages
{
    private static readonly Lazy<IReadOnlyList<Usage>> LazilyInSource =
        new(() => [.. ProductCode.Projects.Values.SelectMany(UsageReader.Read).Select(TypeFolders.Locate)]);

    private static readonly Lazy<IReadOnlyList<Usage>> Lazily = new(() =>
    [
        .. InSource,
        .. SourceTree.Current.Projects.Where(project => project.Area == "src").SelectMany(ReadBuilt),
    ]);

    public static IReadOnlyList<Usage> All => Lazily.Value;

    public static IReadOnlyList<Usage> InSource => LazilyInSource.Value;

    private static IReadOnlyList<Usage> ReadBuilt(ProjectFile project)
    {
        string path = Path.Combine(AppContext.BaseDirectory, project.Assembly + ".dll");
        if (!File.Exists(path))
            throw new InvalidOperationException($"{project.Name} is not built here: reference it from this project.");

        using FileStream assembly = File.OpenRead(path);
        return [.. AssemblyReader.Read(assembly).Select(TypeFolders.Locate)];
    }
}
