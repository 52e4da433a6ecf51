using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Tests.Http;

public sealed class KeyPathParserTests
{
    [Theory]
    [InlineData("/key", "key")]
    [InlineData("/a%2Fb", "a/b")]
    [InlineData("/a/b", "a/b")]
    [InlineData("/a//b/", "a//b/")]
    [InlineData("/a+b", "a+b")]
    [InlineData("/a%20b", "a b")]
    [InlineData("/100%25", "100%")]
    [InlineData("/%2541", "%41")]
    [InlineData("/%E4%B8%AD%e6%96%87", "中文")]
    [InlineData("/..", "..")]
    [InlineData("/%2E%2E", "..")]
    [InlineData("/a/../b", "a/../b")]
    [InlineData("//", "/")]
    [InlineData("/key?query=1", "key")]
    [InlineData("/%3Fquery=1", "?query=1")]
    [InlineData("http://host/key", "key")]
    [InlineData("http://host:80/a/b?c", "a/b")]
    public void A_request_path_decodes_to_the_exact_key_that_the_client_sent(string target, string key)
    {
        KeyPathParser.Decode(KeyPathParser.GetPath(target), out CacheKey found).ShouldBeNull();

        found.ToString().ShouldBe(key);
    }

    [Theory]
    [InlineData("/", "is empty")]
    [InlineData("/?a", "is empty")]
    [InlineData("http://host", "is empty")]
    [InlineData("/%", "hexadecimal")]
    [InlineData("/%4", "hexadecimal")]
    [InlineData("/%zz", "hexadecimal")]
    [InlineData("/%FF", "not UTF-8")]
    [InlineData("/%C3%28", "not UTF-8")]
    [InlineData("/user:%ED%A0%BD", "not UTF-8")]
    public void A_path_that_is_not_a_valid_key_gets_status_400_with_the_reason(string target, string reason)
    {
        RequestError fault = KeyPathParser.Decode(KeyPathParser.GetPath(target), out _).ShouldNotBeNull();

        fault.Status.ShouldBe(400);
        fault.Reason.ShouldContain(reason);
    }

    // The cases are selected by number, because the test runner cannot serialize text with unpaired surrogates.
    [Theory]
    [InlineData(0xD83D)]
    [InlineData(0xDE00)]
    public void A_path_with_a_lone_surrogate_is_refused_as_invalid_UTF8(int half)
    {
        RequestError fault = KeyPathParser.Decode($"user:{(char)half}", out _).ShouldNotBeNull();

        (fault.Status, fault.Reason).ShouldBe((400, "The key is not UTF-8."));
    }

    [Fact]
    public void A_key_over_the_length_limit_gets_status_413()
    {
        KeyPathParser.Decode(new string('k', 65_535), out _).ShouldBeNull();
        KeyPathParser.Decode(new string('k', 65_536), out _).ShouldNotBeNull().Status.ShouldBe(413);
    }
}
