using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Compares the numbers in the documentation with the constants and flags that they name.</summary>
public sealed partial class LimitPageTests
{
    [Theory]
    [InlineData("docs/reference/configuration.md")]
    [InlineData("docs/server/redis-features.md")]
    [InlineData("docs/internals/storage.md")]
    [InlineData("docs/concepts/guarantees.md")]
    [InlineData("docs/concepts/how-it-works.md")]
    public void Documented_numbers_match_the_code(string path)
    {
        string page = File.ReadAllText(Path.Combine(SourceTree.Current.Root, path));

        NamedNumber().IsMatch(page).ShouldBeTrue();
        FindMismatches(page).ShouldBeNone();
    }

    [Theory]
    [InlineData("165,535<!--CacheKey.MaxLength--> bytes")]
    [InlineData("many<!--CacheKey.MaxLength--> bytes")]
    [InlineData("64 KB<!--StoreOptions.MaxValueBytesLimit-->")]
    [InlineData("60 ms<!--ServerHost.IdleTimeout-->")]
    [InlineData("`--max-connections` (7)")]
    public void A_wrong_number_is_reported(string page) => FindMismatches(page).ShouldHaveSingleItem();

    private static IEnumerable<string> FindMismatches(string page) =>
        from Match match in NamedNumber().Matches(page)
        let actual = match.Groups["flag"].Success
            ? LimitValues.DefaultOf(match.Groups["flag"].Value)
            : LimitValues.Format(match.Groups["constant"].Value, match.Groups["unit"].Value)
        where match.Groups["number"].Value != actual
        select $"{match.Value} is {actual} in the code";

    // Matches "4 MB<!--ApiArguments.MaxBatchBytes-->" and "`--max-body` (64MB)".
    [GeneratedRegex(
        @"(?<number>\d[\d,.]*( (?<unit>m?s|[KM]B))?)?<!--(?<constant>\w+\.\w+)-->"
            + @"|`(?<flag>--[\w-]+)` \((?<number>\d\w*)\)",
        RegexOptions.ExplicitCapture,
        60_000)]
    private static partial Regex NamedNumber();
}
