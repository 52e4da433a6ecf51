using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Tests;

/// <summary>Tests that key patterns match as they do in Redis.</summary>
public sealed class KeyPatternTests
{
    [Theory]
    [InlineData("", "", true)]
    [InlineData("", "anything", true)]
    [InlineData("*", "anything", true)]
    [InlineData("user:*", "user:7", true)]
    [InlineData("user:*", "users:7", false)]
    [InlineData("user:*", "user:", true)]
    [InlineData("*:7", "user:7", true)]
    [InlineData("*:7", "user:77", false)]
    [InlineData("*a*b*c*", "xaxbxcx", true)]
    [InlineData("*a*b*c*", "xaxcxbx", false)]
    [InlineData("h?llo", "hello", true)]
    [InlineData("h?llo", "hllo", false)]
    [InlineData("h[ae]llo", "hallo", true)]
    [InlineData("h[ae]llo", "hillo", false)]
    [InlineData("h[^e]llo", "hallo", true)]
    [InlineData("h[^e]llo", "hello", false)]
    [InlineData("h[a-c]llo", "hbllo", true)]
    [InlineData("h[c-a]llo", "hbllo", true)]
    [InlineData("h[a-c]llo", "hdllo", false)]
    [InlineData("[-a]", "-", true)]
    [InlineData("[a-]", "-", false)]
    [InlineData("[a-]", "^", true)]
    [InlineData("[\\]]", "]", true)]
    [InlineData("[abc", "b", true)]
    [InlineData("[", "[", false)]
    [InlineData("a\\*", "a*", true)]
    [InlineData("a\\*", "ab", false)]
    [InlineData("a\\", "a\\", true)]
    [InlineData("a**", "a", true)]
    [InlineData("?", "", false)]
    public void Glob_patterns_follow_Redis_semantics(string glob, string key, bool expected) =>
        KeyPattern.Glob(glob).Matches(Encoding.UTF8.GetBytes(key)).ShouldBe(expected);

    [Theory]
    [InlineData("user[1]*?\\")]
    [InlineData("")]
    public void StartingWith_matches_any_prefix_literally(string text)
    {
        KeyPattern.StartingWith(text).Matches(Encoding.UTF8.GetBytes(text)).ShouldBeTrue();
        KeyPattern.StartingWith(text).Matches(Encoding.UTF8.GetBytes(text + "more")).ShouldBeTrue();
        KeyPattern.StartingWith("x" + text).Matches(Encoding.UTF8.GetBytes("y" + text)).ShouldBeFalse();
    }

    [Fact]
    public void A_pattern_with_many_stars_does_not_take_exponential_time()
    {
        // A recursive matcher would take exponential time for this pattern.
        var pattern = KeyPattern.Glob(string.Concat(Enumerable.Repeat("a*", 255)) + "b");
        byte[] key = Encoding.UTF8.GetBytes(new string('a', 5000));

        pattern.Matches(key).ShouldBeFalse();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_long_pattern_and_a_long_name_take_linear_time()
    {
        // A backtracking matcher would take minutes.
        byte[] name = new byte[32 << 20];
        Array.Fill(name, (byte)'a');

        KeyPattern.Glob($"*{new string('?', 509)}b*").Matches(name).ShouldBeFalse();
    }

    [Fact]
    public void Random_globs_match_like_the_equivalent_regular_expressions()
    {
        (string Glob, string Regex)[] elements = [("a", "a"), ("b", "b"), ("?", "."), ("[^a]", "b"), ("*", ".*")];
        var random = new Random(1);
        for (int round = 0; round < 500; round++)
        {
            // Long patterns need several words of state. Three stars keep the regular expression fast.
            int length = random.Next(round % 2 == 0 ? 6 : 150);
            var parts = random.GetItems(elements[..^1], length).ToList();
            for (int i = random.Next(1, 4); i > 0; i--) parts.Insert(random.Next(parts.Count + 1), elements[^1]);
            char[] key = [.. parts.SelectMany(part => part.Regex switch
            {
                ".*" => random.GetItems<char>("ab", random.Next(4)),
                "." => random.GetItems<char>("ab", 1),
                _ => [part.Regex[0]],
            })];
            if (key.Length > 0) key[random.Next(key.Length)] = 'a';
            string regex = $"^{string.Concat(parts.Select(part => part.Regex))}$";

            KeyPattern.Glob(string.Concat(parts.Select(part => part.Glob))).Matches(Encoding.UTF8.GetBytes(key))
                .ShouldBe(Regex.IsMatch(key, regex, RegexOptions.None, TimeSpan.FromMinutes(1)), regex);
        }
    }

    [Fact]
    public void A_glob_pattern_that_is_too_long_is_rejected() =>
        Should.Throw<ArgumentException>(() => KeyPattern.Glob(new string('x', KeyPattern.MaxLength + 1)));
}
