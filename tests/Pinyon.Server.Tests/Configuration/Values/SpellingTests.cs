using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration.Values;

public sealed class SpellingTests
{
    [Theory]
    [InlineData("--memroy", "--memory")]
    [InlineData("-memory", "--memory")]
    [InlineData("--Memory", "--memory")]
    [InlineData("--mem", "--memory")]
    [InlineData("--maxbody", "--max-body")]
    [InlineData("--max-conections", "--max-connections")]
    [InlineData("--names", "--name")]
    [InlineData("--peers", "--peer")]
    [InlineData("--consul", null)]
    [InlineData("-x", null)]
    [InlineData("--", null)]
    public void A_flag_is_suggested_only_if_its_spelling_is_close_to_the_input(string word, string? near) =>
        Spelling.FindNearest(word, Settings.All.Select(setting => setting.Flag), flag => flag).ShouldBe(near);
}
