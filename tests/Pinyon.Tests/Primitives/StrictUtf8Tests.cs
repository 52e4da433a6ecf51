using System.Text;

namespace Pinyon.Tests.Primitives;

[Collection(typeof(RunsAlone))]
public sealed class StrictUtf8Tests
{
    [Theory]
    [InlineData("")]
    [InlineData("pine")]
    [InlineData("Kiefernhäher")]
    [InlineData("松")]
    [InlineData("\ud83d\ude00")]
    [InlineData("a\ud83d\ude00\ud83d\ude01b")]
    [InlineData("\ufffd")]
    public void GetBytes_encodes_valid_text_as_UTF8(string text)
    {
        StrictUtf8.GetValidationError(text).ShouldBeNull();
        StrictUtf8.GetBytes(text).ShouldBe(Encoding.UTF8.GetBytes(text));
    }

    [Theory]
    [InlineData(0xD83D, 0, "")]
    [InlineData(0xDE00, 0, "x")]
    [InlineData(0xD83D, 5, "")]
    [InlineData(0xD83D, 5, "\ud83d\ude00")]
    [InlineData(0xDE00, 40, "tail")]
    public void The_error_names_a_lone_surrogate_and_its_position(int half, int position, string tail)
    {
        string text = $"{new string('p', position)}{(char)half}{tail}";

        ArgumentException fault = Should.Throw<ArgumentException>(() => StrictUtf8.GetBytes(text));

        fault.ParamName.ShouldBe(nameof(text));
        fault.Message.ShouldStartWith($"The text has half of a surrogate pair, U+{half:X4}, at position {position}.");
    }

    [Fact]
    public void The_error_names_a_lone_surrogate_that_follows_a_valid_pair() =>
        StrictUtf8.GetValidationError("\ud83d\ude00\ude00")
            .ShouldBe("has half of a surrogate pair, U+DE00, at position 2");

    [Fact]
    public void GetBytes_throws_for_a_null_string() =>
        Should.Throw<ArgumentNullException>(() => StrictUtf8.GetBytes(null!));

    [Fact]
    public void GetBytes_allocates_only_the_resulting_array()
    {
        string text = new('p', 100);
        StrictUtf8.GetBytes(text);
        long before = Allocations.OnThisThread();

        byte[] bytes = StrictUtf8.GetBytes(text);

        (Allocations.OnThisThread() - before).ShouldBeLessThanOrEqualTo(bytes.Length + 32);
    }
}
