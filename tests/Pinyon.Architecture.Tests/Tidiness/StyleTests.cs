using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Tidiness;

/// <summary>The rules of <c>.editorconfig</c> that a build does not check. <c>dotnet format</c> applies them.</summary>
public sealed class StyleTests
{
    private static readonly string[] TypesWithKeywords =
    [
        "Boolean", "Byte", "SByte", "Char", "Int16", "UInt16", "Int32", "UInt32", "Int64", "UInt64",
        "Single", "Double", "Decimal", "String", "Object",
    ];

    [Fact]
    public void Code_Everywhere_KeepsToTheStyle() => SourceTree.Current.CSharp.SelectMany(FaultsIn).ShouldBeNone();

    [Theory]
    [InlineData("using System.Net; using A; using A.B; using static A.C; using D = A.A;", 0)]
    [InlineData("using B; using A;", 1)]
    [InlineData("using A; using System.Net;", 1)]
    [InlineData("class C { int M() => this._field; }", 1)]
    [InlineData("class C { String M(List<Int32> list) => String.Empty + Kind.String; }", 3)]
    public void Code_OfAnExample_HasItsFaults(string code, int count) =>
        FaultsIn(new SourceFile("Example.cs", code)).Count().ShouldBe(count);

    private static IEnumerable<string> FaultsIn(SourceFile file) =>
        from node in file.Syntax.GetRoot().DescendantNodesAndSelf()
        let fault = FaultOf(node)
        where fault is not null
        select $"{SourceFile.PlaceOf(node)}: {fault}";

    private static string? FaultOf(SyntaxNode node) => node switch
    {
        CompilationUnitSyntax unit when unit.Usings.Any(line => line.ContainsDirectives) => null,
        CompilationUnitSyntax unit when !unit.Usings.SequenceEqual(Sorted(unit.Usings)) => "sort the usings",
        MemberAccessExpressionSyntax { Expression: ThisExpressionSyntax } => "leave out 'this.'",
        IdentifierNameSyntax name when TypesWithKeywords.Contains(name.Identifier.Text) && NamesAType(name) =>
            $"use the keyword for {name}",
        _ => null,
    };

    private static bool NamesAType(IdentifierNameSyntax name) => name.Parent switch
    {
        MemberAccessExpressionSyntax access => access.Expression == name,
        QualifiedNameSyntax qualified => qualified.Left.ToString() == "System",
        _ => SyntaxFacts.IsInTypeOnlyContext(name),
    };

    private static IEnumerable<UsingDirectiveSyntax> Sorted(IEnumerable<UsingDirectiveSyntax> usings) =>
        from line in usings
        let name = $"{line.Alias?.Name ?? line.NamespaceOrType}"
        orderby line.Alias is not null, line.StaticKeyword.Text, name.Split('.')[0] != "System", name.ToUpperInvariant()
        select line;
}
