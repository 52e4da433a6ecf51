using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration.Values;

public sealed class StaticListNameTests
{
    [Theory]
    [InlineData("a")]
    [InlineData("node-1.rack_2.Example")]
    [InlineData("9527")]
    public void ParseName_LettersDigitsDotUnderscoreHyphen_IsAName(string text)
    {
        StaticList.ParseName(text).Errors.ShouldBeEmpty();

        StaticList.ParseName(text).Value.ShouldBe(text);
    }

    [Theory]
    [InlineData("")]
    [InlineData(" ")]
    [InlineData("a b")]
    [InlineData("a,b")]
    [InlineData("a=b")]
    [InlineData("a/b")]
    [InlineData("é")]
    [InlineData("a\n")]
    public void ParseName_AnyOtherCharacter_IsRefused(string text) =>
        StaticList.IsName(text).ShouldBeFalse();

    [Theory]
    [InlineData(255, true)]
    [InlineData(256, false)]
    public void ParseName_Length_EndsAt255(int length, bool fits) =>
        StaticList.IsName(new string('n', length)).ShouldBe(fits);
}
