using Microsoft.CodeAnalysis;

namespace Pinyon.Architecture.Tests;

/// <summary>
/// Checks that names resolve in <see cref="ProductCode"/>. Otherwise the dependency rules would miss violations.
/// </summary>
public sealed class ProductCodeTests
{
    /// <summary>A partial method that a generator fills in during the build.</summary>
    private const string WaitsForGenerator = "CS8795";

    /// <summary>The suffix of the JSON serializer contexts, whose members a generator adds during the build.</summary>
    private const string JsonContext = "JsonContext";

    [Theory]
    [InlineData("Pinyon.Store")]
    [InlineData("Pinyon")]
    public void Each_library_compiles_for_analysis_apart_from_its_generated_code(string project) =>
        ProductCode.Projects[project].GetDiagnostics(TestContext.Current.CancellationToken)
            .Where(diagnostic => diagnostic.Severity == DiagnosticSeverity.Error && diagnostic.Id != WaitsForGenerator)
            .Select(diagnostic => $"{diagnostic} At: {GetSourceText(diagnostic.Location)}")
            .Where(message => !message.Contains(JsonContext, StringComparison.Ordinal))
            .ShouldBeNone();

    private static string? GetSourceText(Location location) =>
        location.SourceTree?.GetText().ToString(location.SourceSpan);
}
