using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Attributes each type of the public namespaces to the folder that contains its source file.</summary>
/// <remarks>
/// Other packages put their public types into the core's namespaces. The dependency and cycle rules are about folders,
/// so they must see such a type under the namespace that its folder would give it.
/// </remarks>
internal static class TypeFolders
{
    public static readonly string[] PublicNamespaces =
        ["Pinyon", "Pinyon.Advanced", "Pinyon.Batching", "Pinyon.Membership", "Pinyon.Monitoring"];

    private static readonly Lazy<Dictionary<string, string>> FolderByType = new(() =>
        SourceTree.Current.Product.Where(IsInPublicNamespace).ToDictionary(
            file => Path.GetFileNameWithoutExtension(file.Name), FolderOf, StringComparer.Ordinal));

    public static Usage Locate(Usage usage) => usage with { User = Locate(usage.User), Used = Locate(usage.Used) };

    /// <summary>Returns the namespace that a file's folder would give it.</summary>
    public static string FolderOf(SourceFile file) => file.Folder["src/".Length..].Replace('/', '.');

    public static string? NamespaceOf(SourceFile file) =>
        file.Syntax.GetRoot().ChildNodes().OfType<BaseNamespaceDeclarationSyntax>().FirstOrDefault()?.Name.ToString();

    private static TypeName Locate(TypeName type) =>
        PublicNamespaces.Contains(type.Namespace, StringComparer.Ordinal)
        && FolderByType.Value.TryGetValue(type.Name, out string? folder)
            ? type with { Namespace = folder }
            : type;

    private static bool IsInPublicNamespace(SourceFile file) =>
        PublicNamespaces.Contains(NamespaceOf(file), StringComparer.Ordinal);
}
