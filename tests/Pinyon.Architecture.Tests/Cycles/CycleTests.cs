using Microsoft.CodeAnalysis.CSharp;
using Pinyon.Architecture.Tests.Dependencies;

namespace Pinyon.Architecture.Tests.Cycles;

/// <summary>Checks that the namespaces outside the core have no dependency cycles.</summary>
public sealed class CycleTests
{
    [Fact]
    public void The_product_namespaces_form_no_dependency_cycle() =>
        CycleFinder.Find([.. ProductUsages.All.Where(usage => TypeFolders.FindLayer(usage.User) is null)])
            .Select(cycle => cycle.ToString())
            .ShouldBeEmpty();

    [Theory]
    [InlineData("class One : B.Base;", "class Base { static A.One? S; }")]
    [InlineData("class One { B.Two? _field; }", "class Two { void M(A.One one) { } }")]
    [InlineData("class One { object? M() => typeof(B.Two); }", "class Two { void M(object o) { _ = (A.One)o; } }")]
    [InlineData("class One { void M() { var x = new System.Collections.Generic.List<B.Two>(); } }",
        "class Two { System.Collections.Generic.Dictionary<int, A.One[]>? P { get; set; } }")]
    [InlineData("[B.Mark] class One { public class In; }", "class MarkAttribute : System.Attribute { A.One.In? _in; }")]
    [InlineData("class One<T> where T : B.Two;", "class Two { static void M<T>() => M<A.One<Two>>(); }")]
    [InlineData("class One { public class In { B.Two? _two; } }", "class Two { A.One? _one; }")]
    [InlineData("class One { public const int Size = 1; B.Two? _two; }", "class Two { int M() => A.One.Size; }")]
    public void Two_folders_that_use_each_other_are_reported_as_a_cycle(string one, string two)
    {
        Cycle cycle = FindCycles($"namespace Pinyon.A {{ {one} }} namespace Pinyon.B {{ {two} }}")
            .ShouldHaveSingleItem();

        cycle.Name.ShouldBe("Pinyon.A ► Pinyon.B ► Pinyon.A");
        cycle.Dependencies.Count.ShouldBe(2);
        cycle.Dependencies[0].ShouldStartWith("Pinyon.A ► Pinyon.B: ");
        cycle.Dependencies[0].ShouldContain("Pinyon.A.One uses Pinyon.B.");
    }

    [Fact]
    public void A_cycle_of_three_folders_is_reported_once() =>
        FindCycles("""
            namespace Pinyon.A { class One { B.Two? _two; } }
            namespace Pinyon.B { class Two { C.Three? _three; } }
            namespace Pinyon.C { class Three { A.One? _one; } }
            """).ShouldHaveSingleItem().Name.ShouldBe("Pinyon.A ► Pinyon.B ► Pinyon.C ► Pinyon.A");

    [Fact]
    public void A_cycle_through_the_root_namespace_is_reported_with_its_types() =>
        FindCycles("""
            namespace Pinyon.A { class One { Face? _face; } }
            namespace Pinyon { class Face { Inner? _inner; } class Inner { A.One? _one; } }
            """).ShouldHaveSingleItem().Name.ShouldBe("Pinyon.A ► Pinyon.Face ► Pinyon.Inner ► Pinyon.A");

    [Fact]
    public void Using_only_shared_types_of_the_root_namespace_is_not_a_cycle() =>
        FindCycles("""
            namespace Pinyon.A { class One { Word? _word; } }
            namespace Pinyon { class Face { A.One? _one; Word? _word; } class Word { Word? _next; } }
            """).ShouldBeEmpty();

    private static IReadOnlyList<Cycle> FindCycles(string text)
    {
        CSharpCompilation compilation = ProductCode.Compile("Example", [new SourceFile("Example.cs", text)]);
        using MemoryStream assembly = new();
        compilation.Emit(assembly).Success.ShouldBeTrue();
        assembly.Position = 0;
        return CycleFinder.Find([.. UsageReader.Read(compilation), .. AssemblyReader.Read(assembly)]);
    }
}
