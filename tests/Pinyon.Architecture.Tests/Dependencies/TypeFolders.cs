using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Attributes types to the folders and layers that contain their source files.</summary>
/// <remarks>
/// Other packages put their public types into the core's namespaces. The dependency rules are about folders, so they
/// must see such a type under the namespace that its folder would give it.
/// </remarks>
internal static class TypeFolders
{
    private const string Core = "src/Pinyon";

    public static readonly string[] PublicNamespaces =
        ["Pinyon", "Pinyon.Advanced", "Pinyon.Batching", "Pinyon.Membership", "Pinyon.Monitoring"];

    private static readonly Lazy<Dictionary<string, string>> FolderByType = new(() =>
        SourceTree.Current.Product.Where(IsInPublicNamespace).ToDictionary(
            file => Path.GetFileNameWithoutExtension(file.Name), FolderOf, StringComparer.Ordinal));

    private static readonly Lazy<Dictionary<TypeName, string>> LayerByType = new(() => SourceTree.Current.Product
        .Where(file => file.IsUnder(Core))
        .SelectMany(TypesOf, (file, type) => (Type: type, Layer: file.Path.Split('/')[2]))
        .Distinct()
        .ToDictionary());

    public static Usage Locate(Usage usage) => usage with { User = Locate(usage.User), Used = Locate(usage.Used) };

    /// <summary>Returns the folder of <c>src/Pinyon</c> that contains a type, or null for another project.</summary>
    public static string? FindLayer(TypeName type) => LayerByType.Value.GetValueOrDefault(type);

    // Returns the namespace that a file's folder would give it. The layers of the core are not a part of it.
    private static string FolderOf(SourceFile file) =>
        string.Join('.', file.Folder.Split('/').Skip(1).Where((_, depth) => depth != 1 || !file.IsUnder(Core)));

    private static IEnumerable<TypeName> TypesOf(SourceFile file) => file.Syntax.GetRoot()
        .DescendantNodes(node => node is not BaseTypeDeclarationSyntax)
        .Select(node =>
            (node as BaseTypeDeclarationSyntax)?.Identifier ?? (node as DelegateDeclarationSyntax)?.Identifier)
        .Where(name => name is not null)
        .Select(name => Locate(new TypeName(NamespaceOf(file)!, $"{name}")));

    private static string? NamespaceOf(SourceFile file) =>
        file.Syntax.GetRoot().ChildNodes().OfType<BaseNamespaceDeclarationSyntax>().FirstOrDefault()?.Name.ToString();

    private static TypeName Locate(TypeName type) =>
        PublicNamespaces.Contains(type.Namespace, StringComparer.Ordinal)
        && FolderByType.Value.TryGetValue(type.Name, out string? folder)
            ? type with { Namespace = folder }
            : type;

    private static bool IsInPublicNamespace(SourceFile file) =>
        PublicNamespaces.Contains(NamespaceOf(file), StringComparer.Ordinal);
}
