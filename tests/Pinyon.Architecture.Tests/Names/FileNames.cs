using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Names;

/// <summary>
/// Checks that a file declares one type and is named after it, and that the namespace matches the folder.
/// </summary>
/// <remarks>
/// A public type may be in the namespace <c>Pinyon</c> in any folder, so that users need one using directive. A generic
/// <c>Flight</c> is in <c>FlightOfT.cs</c> if a non-generic one exists too, and otherwise in <c>Flight.cs</c>.
/// <c>Flight.Late.cs</c> contains a part of a partial <c>Flight</c>. A file without types (top-level statements,
/// assembly attributes) may have any name.
/// </remarks>
internal static class FileNames
{
    public static IEnumerable<string> FindViolations(SourceFile file, string projectFolder)
    {
        var root = (CompilationUnitSyntax)file.Syntax.GetRoot();
        string expected = (Path.GetFileName(projectFolder) + file.Folder[projectFolder.Length..]).Replace('/', '.');
        MemberDeclarationSyntax[] types = [.. root.DescendantNodes(node => node is not TypeDeclarationSyntax)
            .OfType<MemberDeclarationSyntax>()
            .Where(member => member is BaseTypeDeclarationSyntax or DelegateDeclarationSyntax)];

        foreach (MemberDeclarationSyntax type in types)
        {
            string home = type.FirstAncestorOrSelf<BaseNamespaceDeclarationSyntax>()?.Name.ToString() ?? "";
            bool isPublicApi = home == "Pinyon" && type.Modifiers.Any(SyntaxKind.PublicKeyword);
            if (home != expected && !isPublicApi)
                yield return $"{SourceFile.GetLocation(type)}: namespace '{home}', the folder says '{expected}'";
        }

        foreach (MemberDeclarationSyntax type in types.Skip(1))
            yield return $"{SourceFile.GetLocation(type)}: a second type, {NameOf(type)}, in one file";

        string stem = file.Name.Split('.')[0];
        if (types.Length > 0 && stem != NameOf(types[0]) && stem != NameOf(types[0]) + ParametersOf(types[0]))
            yield return $"{SourceFile.GetLocation(types[0])}: {NameOf(types[0])} in a file of another name";
    }

    private static string NameOf(MemberDeclarationSyntax type) => type switch
    {
        BaseTypeDeclarationSyntax named => named.Identifier.Text,
        DelegateDeclarationSyntax named => named.Identifier.Text,
        _ => "",
    };

    private static string ParametersOf(MemberDeclarationSyntax type) =>
        type is TypeDeclarationSyntax { TypeParameterList.Parameters: var parameters }
            ? "Of" + string.Concat(parameters.Select(parameter => parameter.Identifier.Text))
            : "";
}
