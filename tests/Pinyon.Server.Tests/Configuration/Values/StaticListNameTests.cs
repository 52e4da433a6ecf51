using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration.Values;

public sealed class StaticListNameTests
{
    [Theory]
    [InlineData("a")]
    [InlineData("node-1.rack_2.Example")]
    [InlineData("9527")]
    public void A_name_may_contain_letters_digits_dots_underscores_and_hyphens(string text)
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
    public void A_name_with_an_unsupported_character_is_refused(string text) =>
        StaticList.IsName(text).ShouldBeFalse();

    [Theory]
    [InlineData(255, true)]
    [InlineData(256, false)]
    public void A_name_can_have_at_most_255_characters(int length, bool fits) =>
        StaticList.IsName(new string('n', length)).ShouldBe(fits);
}
