namespace Pinyon.Tests;

public sealed class CacheKeyTests
{
    [Theory]
    [InlineData(0xD83D)]
    [InlineData(0xDE00)]
    public void The_error_for_a_lone_surrogate_in_a_key_states_its_position(int half) =>
        Should.Throw<ArgumentException>(() => new CacheKey($"user:{(char)half}"))
            .Message.ShouldStartWith($"The text has half of a surrogate pair, U+{half:X4}, at position 5.");

    [Theory]
    [InlineData("user:\ufffd")]
    [InlineData("user:\ud83d\ude00")]
    public void Valid_Unicode_text_survives_a_round_trip_through_a_key(string text) =>
        new CacheKey(text).ToString().ShouldBe(text);

    [Fact]
    public void A_null_or_empty_string_is_rejected_as_a_key()
    {
        Should.Throw<ArgumentNullException>(() => new CacheKey((string)null!));
        Should.Throw<ArgumentException>(() => new CacheKey(""));
    }
}
