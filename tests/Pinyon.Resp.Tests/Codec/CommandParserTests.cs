using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Tests.Codec;

public sealed class CommandParserTests
{
    [Theory]
    [InlineData("*2\r\n$3\r\nGET\r\n$4\r\na\r\nb\r\n", "GET|a\r\nb")]
    [InlineData("*2\r\n$4\r\nECHO\r\n$0\r\n\r\n", "ECHO|")]
    [InlineData("*0\r\n", "")]
    [InlineData("*-10\r\n", "")]
    [InlineData("\r\n", "")]
    [InlineData("  SET  k\tv\n", "SET|k|v")]
    [InlineData("SET \"a b\\x41\\n\\\"\" 'c\\'\\n' \"\"\r\n", "SET|a bA\n\"|c'\\n|")]
    public void A_command_that_arrives_byte_by_byte_completes_only_at_its_last_byte(string input, string expected)
    {
        var parser = new CommandParser();
        byte[] bytes = Encoding.Latin1.GetBytes(input);
        for (int length = 0; length < bytes.Length; length++)
        {
            parser.Parse(bytes.AsSpan(0, length), out _, out _).ShouldBe(ParseStatus.Incomplete);
            parser.Trim();
        }

        byte[] withNext = [.. bytes, .. "*1\r\n"u8];
        parser.Parse(withNext, out CommandArguments arguments, out int consumed).ShouldBe(ParseStatus.Complete);

        consumed.ShouldBe(bytes.Length);
        Join(arguments).ShouldBe(expected);
        new CommandParser().Parse(arguments.Encoded, out CommandArguments again, out _);
        Join(again).ShouldBe(expected);
    }

    [Theory]
    [InlineData("*3000000000\r\n", "invalid multibulk length")]
    [InlineData("*x\r\n", "invalid multibulk length")]
    [InlineData("*101\r\n", "invalid multibulk length; a command may have at most 100 arguments")]
    [InlineData("*0000000000000000000000000000000000000000", "too big mbulk count string")]
    [InlineData("*1\r\nfoo\r\n", "expected '$', got 'f'")]
    [InlineData("*1\r\n*1\r\n*1\r\n", "expected '$', got '*'")]
    [InlineData("*1\r\n$-10\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$2000000000\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$blabla\r\n", "invalid bulk length")]
    [InlineData("*1\r\n$536870912\r\n", "invalid bulk length; a command may have at most 1000 bytes")]
    [InlineData("*1\r\n$2\r\nabcd\r\n", "a bulk string does not have its announced length")]
    [InlineData("set \"\"\"key\"\"\" value\r\n", "unbalanced quotes in request")]
    [InlineData("set 'key\r\n", "unbalanced quotes in request")]
    public void Malformed_input_causes_a_protocol_error(string input, string reason)
    {
        var parser = new CommandParser { Limits = new CommandLimits(MaxArguments: 100, MaxBytes: 1000) };

        parser.Parse(Encoding.Latin1.GetBytes(input), out _, out _).ShouldBe(ParseStatus.Invalid);

        parser.Error.ShouldBe($"ERR Protocol error: {reason}");
    }

    [Fact]
    public void An_inline_command_above_the_length_limit_is_rejected()
    {
        var parser = new CommandParser();

        parser.Parse(new byte[CommandParser.MaxInlineBytes + 1], out _, out _).ShouldBe(ParseStatus.Invalid);

        parser.Error.ShouldBe("ERR Protocol error: too big inline request");
    }

    [Fact]
    public void Resumed_parsing_does_not_rescan_earlier_arguments()
    {
        object[] command = [.. Enumerable.Range(0, 1000).Cast<object>()];
        byte[] bytes = TestClient.Encode(command);
        var parser = new CommandParser();
        parser.Parse(bytes.AsSpan(0, 500), out _, out _);
        byte[] withDamagedStart = [(byte)'*', .. new byte[400], .. bytes[401..^1]];

        parser.Parse(withDamagedStart, out _, out _).ShouldBe(ParseStatus.Incomplete);
        parser.Parse(bytes, out CommandArguments arguments, out _).ShouldBe(ParseStatus.Complete);

        Join(arguments).ShouldBe(string.Join('|', command));
    }

    [Fact]
    public void Parsing_a_corrupt_command_never_throws()
    {
        var random = new Random(1);
        var alphabet = "*$\r\n-0129\"'\\x "u8;
        for (int i = 0; i < 20_000; i++)
        {
            byte[] bytes = TestClient.Encode("SET key value");
            for (int j = 0; j < 3; j++) bytes[random.Next(bytes.Length)] = alphabet[random.Next(alphabet.Length)];

            ParseStatus status = new CommandParser().Parse(bytes, out CommandArguments arguments, out int consumed);

            (consumed > 0).ShouldBe(status is ParseStatus.Complete);
            Join(arguments).Length.ShouldBeLessThan(bytes.Length);
        }
    }

    [Theory]
    [InlineData("0", 0L)]
    [InlineData("-9223372036854775808", long.MinValue)]
    [InlineData("9223372036854775807", long.MaxValue)]
    [InlineData("9223372036854775808", null)]
    [InlineData("-0", null)]
    [InlineData("01", null)]
    [InlineData("+1", null)]
    [InlineData("1 ", null)]
    [InlineData("-", null)]
    [InlineData("", null)]
    public void TryParseInt64_accepts_only_canonical_integers(string text, long? expected)
    {
        long? actual = RespNumbers.TryParseInt64(Encoding.ASCII.GetBytes(text), out long value) ? value : null;

        actual.ShouldBe(expected);
    }

    private static string Join(CommandArguments arguments)
    {
        List<string> words = [];
        for (int i = 0; i < arguments.Count; i++) words.Add(arguments.GetString(i));
        return string.Join('|', words);
    }
}
