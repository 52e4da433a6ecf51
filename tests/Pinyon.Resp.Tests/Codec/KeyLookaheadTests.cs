using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Tests.Codec;

public sealed class KeyLookaheadTests
{
    private static readonly byte[] Pipeline =
    [
        .. TestClient.Encode("GET first"),
        .. TestClient.Encode("SET", "second", new string('*', 1000), "EX", 60),
        .. TestClient.Encode("DEL", "", "fourth"),
    ];

    [Fact]
    public void Lookahead_finds_the_first_argument_of_each_pipelined_command() =>
        ReadKeys(Pipeline).ShouldBe(["first", "second", ""]);

    [Fact]
    public void Lookahead_returns_the_keys_of_complete_commands_only()
    {
        int firstLength = TestClient.Encode("GET first").Length;
        for (int length = 0; length < Pipeline.Length; length++)
        {
            List<string> keys = ReadKeys(Pipeline.AsSpan(0, length));
            keys.ShouldBe(ReadKeys(Pipeline).Take(Math.Min(keys.Count, 2)));
            (keys.Count > 0).ShouldBe(length >= firstLength);
        }
    }

    [Fact]
    public void Lookahead_does_not_throw_on_corrupt_input()
    {
        var random = new Random(1);
        for (int round = 0; round < 20_000; round++)
        {
            byte[] input = random.GetItems("**$$\r\r\r\n\n0012239-ÿ"u8, random.Next(40));
            Should.NotThrow(() => ReadKeys([.. "*2\r\n"u8, .. input]));
        }
    }

    private static List<string> ReadKeys(ReadOnlySpan<byte> input)
    {
        List<string> keys = [];
        while (KeyLookahead.TryReadKey(ref input, out ReadOnlySpan<byte> key)) keys.Add(Encoding.Latin1.GetString(key));
        return keys;
    }
}
