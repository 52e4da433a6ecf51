using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Finds the Pinyon types that source code depends on, including types that the code never names.</summary>
internal static class UsageReader
{
    // Using directives are not enough: a qualified name needs none, and `var` or a chain of calls names no type at all.
    // So this class queries the semantic model for the symbol of every name (a type, or a member and its declaring
    // type) and for the type of every expression, including type arguments and array elements.

    /// <summary>Returns every use of a type from another Pinyon namespace.</summary>
    public static IEnumerable<Usage> Read(CSharpCompilation compilation) => compilation.SyntaxTrees
        .AsParallel().AsOrdered()
        .SelectMany(tree => ReadFile(compilation.GetSemanticModel(tree)));

    private static IEnumerable<Usage> ReadFile(SemanticModel model)
    {
        foreach (ExpressionSyntax node in model.SyntaxTree.GetRoot().DescendantNodes().OfType<ExpressionSyntax>())
        {
            foreach (INamedTypeSymbol type in TypesBehind(node, model))
            {
                // The unbound type argument in typeof(T<>) has no namespace.
                TypeName used = new(type.ContainingNamespace?.ToDisplayString() ?? "", type.Name);
                if (used.IsOurs && UserOf(node) is var user && used.Namespace != user.Namespace)
                    yield return new Usage(SourceFile.GetLocation(node), user, used);
            }
        }
    }

    private static TypeName UserOf(ExpressionSyntax node) => new(
        node.FirstAncestorOrSelf<BaseNamespaceDeclarationSyntax>()?.Name.ToString() ?? "",
        node.Ancestors().OfType<BaseTypeDeclarationSyntax>().LastOrDefault()?.Identifier.Text ?? "");

    private static IEnumerable<INamedTypeSymbol> TypesBehind(ExpressionSyntax node, SemanticModel model)
    {
        SymbolInfo bound = model.GetSymbolInfo(node);
        IEnumerable<ISymbol> symbols = bound.Symbol is { } symbol ? [symbol] : bound.CandidateSymbols;
        return symbols
            .Select(found => found as ITypeSymbol ?? found.ContainingType)
            .Append(model.GetTypeInfo(node).Type)
            .SelectMany(Unwrap)
            .Distinct<INamedTypeSymbol>(SymbolEqualityComparer.Default);
    }

    private static IEnumerable<INamedTypeSymbol> Unwrap(ITypeSymbol? type) => type switch
    {
        IArrayTypeSymbol array => Unwrap(array.ElementType),
        IPointerTypeSymbol pointer => Unwrap(pointer.PointedAtType),
        INamedTypeSymbol { ContainingType: { } outer } nested => Unwrap(outer).Concat(Arguments(nested)),
        INamedTypeSymbol named => Arguments(named).Prepend(named.OriginalDefinition),
        _ => [],
    };

    private static IEnumerable<INamedTypeSymbol> Arguments(INamedTypeSymbol type) =>
        type.TypeArguments.SelectMany(Unwrap);
}
