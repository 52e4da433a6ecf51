using System.Text;
using Pinyon.Server.Compatibility;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Tests.Http;

public sealed class SdcsBodyParserTests
{
    [Theory]
    [InlineData("""{"k": "text"}""", "text", 0u)]
    [InlineData("""{"k": ""}""", "", 0u)]
    [InlineData("""{"k": "a\n\"b\" \u4e2d"}""", "a\n\"b\" 中", 0u)]
    [InlineData("""{"k": 0}""", "0", 1u)]
    [InlineData("""{"k": 1.50e3}""", "1.50e3", 1u)]
    [InlineData("""{"k": false}""", "false", 1u)]
    [InlineData("""{"k": null}""", "null", 1u)]
    [InlineData("""{"k": [1, "two", []]}""", """[1, "two", []]""", 1u)]
    [InlineData("""{"k": {"a": {}}}""", """{"a": {}}""", 1u)]
    [InlineData("""{"k": "\ud800"}""", "\"\\ud800\"", 1u)]
    public void String_values_are_stored_as_text_and_all_other_values_as_JSON(string json, string value, uint flags)
    {
        IReadOnlyList<BatchWrite> pairs = PairsOf(json);

        pairs.Count.ShouldBe(1);
        pairs[0].Key.ToString().ShouldBe("k");
        Encoding.UTF8.GetString(pairs[0].Value.Bytes.Span).ShouldBe(value);
        pairs[0].Value.Flags.ShouldBe(flags);
    }

    [Fact]
    public void Fields_are_returned_in_order_including_duplicates() =>
        PairsOf("""{"a": 1, "b": [{}], "a": 2, "\u0063": "d"}""").Select(pair => pair.Key.ToString())
            .ShouldBe(["a", "b", "a", "c"]);

    [Fact]
    public void An_empty_JSON_object_is_valid_and_yields_no_writes() => PairsOf(" {} ").ShouldBeEmpty();

    [Theory]
    [InlineData("", "not JSON")]
    [InlineData("{", "not JSON")]
    [InlineData("""{"a" 1}""", "not JSON")]
    [InlineData("""{"a": 1,}""", "not JSON")]
    [InlineData("""{"a": 1} {}""", "not JSON")]
    [InlineData("""{"a": nul}""", "not JSON")]
    [InlineData("[1]", "not an object")]
    [InlineData("\"text\"", "not an object")]
    [InlineData("""{"": 1}""", "Key 1 is empty")]
    [InlineData("""{"a": 1, "\udc00": 1}""", "Key 2 is not Unicode text")]
    [InlineData("""{"a\u0000b": 1}""", "Key 1 has a NUL")]
    public void An_invalid_body_gets_status_400_with_the_reason(string json, string reason) =>
        GetError(json).ShouldNotBeNull().ShouldSatisfyAllConditions(
            fault => fault.Status.ShouldBe(400),
            fault => fault.Reason.ShouldContain(reason));

    [Fact]
    public void A_key_over_the_length_limit_gets_status_413()
    {
        GetError($$"""{"{{new string('k', 65_535)}}": 1}""").ShouldBeNull();
        GetError($$"""{"{{new string('k', 65_536)}}": 1}""").ShouldNotBeNull().Status.ShouldBe(413);
    }

    [Fact]
    public void A_body_with_too_many_fields_gets_status_413()
    {
        GetError($"{{{Fields(BatchLimiter.MaxKeysLimit)}}}").ShouldBeNull();
        GetError($"{{{Fields(BatchLimiter.MaxKeysLimit + 1)}}}").ShouldNotBeNull().Status.ShouldBe(413);
    }

    private static string Fields(int count) => string.Join(',', Enumerable.Repeat("\"a\":0", count));

    private static IReadOnlyList<BatchWrite> PairsOf(string json)
    {
        SdcsBodyParser.Parse(Encoding.UTF8.GetBytes(json), BatchLimiter.MaxKeysLimit, out var pairs).ShouldBeNull();
        return pairs;
    }

    private static RequestError? GetError(string json) =>
        SdcsBodyParser.Parse(Encoding.UTF8.GetBytes(json), BatchLimiter.MaxKeysLimit, out _);
}
