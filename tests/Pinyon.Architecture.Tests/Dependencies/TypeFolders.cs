using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Attributes each type of the public namespaces to the folder that contains its source file.</summary>
/// <remarks>
/// Public types share a few namespaces, whatever their folder. The dependency and cycle rules are about folders, so
/// they must see such a type under the namespace that its folder would give it.
/// </remarks>
internal static class TypeFolders
{
    public static readonly string[] PublicNamespaces =
        ["Pinyon", "Pinyon.Advanced", "Pinyon.Batching", "Pinyon.Clustering", "Pinyon.Monitoring"];

    private static readonly Lazy<Dictionary<string, string>> FolderByType = new(() =>
        SourceTree.Current.Product.Where(IsInPublicNamespace).ToDictionary(
            file => Path.GetFileNameWithoutExtension(file.Name),
            file => file.Folder["src/".Length..].Replace('/', '.'),
            StringComparer.Ordinal));

    public static Usage Locate(Usage usage) => usage with { User = Locate(usage.User), Used = Locate(usage.Used) };

    private static TypeName Locate(TypeName type) =>
        PublicNamespaces.Contains(type.Namespace, StringComparer.Ordinal)
        && FolderByType.Value.TryGetValue(type.Name, out string? folder)
            ? type with { Namespace = folder }
            : type;

    private static bool IsInPublicNamespace(SourceFile file) => file.Syntax.GetRoot().ChildNodes()
        .OfType<BaseNamespaceDeclarationSyntax>()
        .Any(declaration => PublicNamespaces.Contains(declaration.Name.ToString(), StringComparer.Ordinal));
}
