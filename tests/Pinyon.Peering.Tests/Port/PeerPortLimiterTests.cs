using Pinyon.Peering.Port;

namespace Pinyon.Peering.Tests.Port;

public sealed class PeerPortLimiterTests
{
    // Uppercase letters are members. Of 24 permits, unauthenticated connections get 3.
    [Theory]
    [InlineData(3, "a", "", "a")]
    [InlineData(3, "ab", "a", "b")]
    [InlineData(3, "ABC", "", "ABC")]
    [InlineData(3, "ABCD", "A", "BCD")]
    [InlineData(3, "aBCD", "a", "BCD")]
    [InlineData(3, "ABCd", "d", "ABC")]
    [InlineData(24, "abc", "", "abc")]
    [InlineData(24, "AbCdEfgHi", "bd", "ACEfgHi")]
    public void At_the_limit_the_oldest_unauthenticated_connection_is_closed_first(
        int most, string come, string leave, string stay)
    {
        var places = new PeerPortLimiter<string>(most, name => char.IsUpper(name[0]), _ => true);

        string left = string.Concat(come.Select(name => places.Admit(name.ToString())));

        (left, string.Concat(places.ToArray())).ShouldBe((leave, stay));
    }

    // Uppercase letters come from a member's address. Only the first letter of the alphabet has sent a hello.
    [Theory]
    [InlineData(3, "ABCDE", "ADE")]
    [InlineData(24, "abcde", "ade")]
    public void At_the_limit_connections_that_sent_no_hello_are_closed_first(int most, string come, string stay)
    {
        var places = new PeerPortLimiter<string>(most, name => char.IsUpper(name[0]), name => name is "a" or "A");

        foreach (char name in come) places.Admit(name.ToString());

        string.Concat(places.ToArray()).ShouldBe(stay);
    }
}
