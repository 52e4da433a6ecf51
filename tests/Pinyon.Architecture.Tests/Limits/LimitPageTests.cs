using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Verifies that the limits page is current, and that the tests and counters that it names exist.</summary>
public sealed class LimitPageTests
{
    private static IEnumerable<Limit> All => LimitTable.All.SelectMany(section => section.Limits);

    [Fact]
    public void The_committed_limits_page_matches_the_table_of_limits() =>
        ShouldBeCurrent(LimitPage.Path, LimitPage.Write());

    [Fact]
    public void The_page_of_internal_limits_matches_the_table() =>
        ShouldBeCurrent(LimitPage.InternalPath, LimitPage.WriteInternal());

    [Fact]
    public void Every_topic_has_a_section_on_the_page() =>
        All.Select(limit => limit.Topic).OfType<string>().Except(LimitTopic.All).ShouldBeNone();

    [Fact]
    public void Texts_that_no_page_prints_name_only_existing_constants() =>
        Should.NotThrow(() => LimitValues.Fill(string.Concat(All.Select(limit => limit.Time + limit.WhenFull))));

    [Fact]
    [Trait("Tier", "integration")]
    public void Every_test_that_a_limit_refers_to_exists()
    {
        HashSet<string> tests = [.. SourceTree.Current.CSharp.Where(file => file.IsUnder("tests")).SelectMany(TestsOf)];

        All.Where(limit => limit.Test is not null && !tests.Contains(limit.Test))
            .Select(limit => $"{limit.Resource}: {limit.Test} is not a test")
            .ShouldBeNone();
    }

    [Fact]
    public void Every_documented_limit_has_a_test() =>
        All.Where(limit => limit.Test is null).Select(limit => limit.Resource)
            .ShouldBeOnly(KnownViolations.Read("Limits/KnownWithoutTest.txt"));

    [Fact]
    public void Every_counter_that_a_limit_refers_to_is_in_the_statistics() =>
        All.SelectMany(limit => limit.Shown).Where(path => !LimitValues.IsShown(path)).ShouldBeNone();

    [Theory]
    [InlineData("clients.connections", true)]
    [InlineData("groups.*.store.evicted", true)]
    [InlineData("clients.conections", false)]
    [InlineData("clients", false)]
    public void IsShown_accepts_only_JSON_paths_of_numeric_statistics(string path, bool isShown) =>
        LimitValues.IsShown(path).ShouldBe(isShown);

    [Theory]
    [InlineData("{PeerServer.MostStreams}")]
    [InlineData("{PeerSerfer.MaxCalls}")]
    [InlineData("{--max-conections}")]
    public void Filling_in_a_placeholder_with_an_unknown_name_throws(string text) =>
        Should.Throw<InvalidOperationException>(() => LimitValues.Fill(text));

    [Fact]
    public void TestsOf_returns_the_facts_and_theories_of_a_class() =>
        TestsOf(new SourceFile("A.cs", "class A { [Fact] void B() {} [Theory, X] void C() {} void D() {} }"))
            .ShouldBe(["A.B", "A.C"]);

    private static void ShouldBeCurrent(string page, string made)
    {
        string path = Path.Combine(SourceTree.Current.Root, page);
        if (Environment.GetEnvironmentVariable("PINYON_APPROVE") == "1") File.WriteAllText(path, made);

        string committed = File.Exists(path) ? File.ReadAllText(path) : "";

        committed.ShouldBe(made, "run this test with PINYON_APPROVE=1 in the environment to regenerate the page");
    }

    private static IEnumerable<string> TestsOf(SourceFile file) =>
        from method in file.Syntax.GetRoot().DescendantNodes().OfType<MethodDeclarationSyntax>()
        where method.AttributeLists.SelectMany(list => list.Attributes)
            .Any(attribute => attribute.Name.ToString() is "Fact" or "Theory")
        select $"{((BaseTypeDeclarationSyntax)method.Parent!).Identifier.Text}.{method.Identifier.Text}";
}
