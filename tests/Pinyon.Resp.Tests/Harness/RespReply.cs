using System.Text;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>A decoded reply or push message.</summary>
/// <param name="Type">The type's prefix in RESP, such as <c>$</c>.</param>
/// <param name="Bytes">The content of a string, error or number.</param>
/// <param name="Items">The elements of an aggregate. The keys and values of a map alternate.</param>
/// <param name="IsNull">Whether the reply is any kind of null.</param>
internal sealed record RespReply(char Type, byte[] Bytes, IReadOnlyList<RespReply> Items, bool IsNull = false)
{
    /// <summary>The encoded reply, with one character for each byte.</summary>
    public string Raw { get; private init; } = "";

    public string Text => Encoding.UTF8.GetString(Bytes);

    public long Integer => long.Parse(Text);

    public bool IsError => Type is '-';

    /// <summary>Decodes the first reply of the input. Returns null if it is incomplete.</summary>
    public static RespReply? Parse(ReadOnlySpan<byte> input, out int consumed)
    {
        RespReply? reply = ParseContent(input, out consumed);
        return reply is null ? null : reply with { Raw = Encoding.Latin1.GetString(input[..consumed]) };
    }

    /// <summary>
    /// Formats the reply for comparisons: a string as its text; <c>-ERR x</c>, <c>:5</c>, <c>,1.5</c> and <c>#t</c> as
    /// in RESP; <c>(nil)</c>, <c>[a, b]</c>, <c>{key: value}</c> and, for a push message, <c>&gt;[a, b]</c>.
    /// </summary>
    public override string ToString() => Type switch
    {
        _ when IsNull => "(nil)",
        '+' or '$' or '=' => Text,
        '*' or '~' => $"[{string.Join(", ", Items)}]",
        '>' => $">[{string.Join(", ", Items)}]",
        '%' => "{" + string.Join(", ", Items.Chunk(2).Select(pair => $"{pair[0]}: {pair[1]}")) + "}",
        _ => $"{Type}{Text}",
    };

    private static RespReply? ParseContent(ReadOnlySpan<byte> input, out int consumed)
    {
        int lineEnd = input.IndexOf("\r\n"u8);
        consumed = lineEnd + 2;
        if (lineEnd < 0) return null;
        char type = (char)input[0];
        ReadOnlySpan<byte> line = input[1..lineEnd];
        if (type is '+' or '-' or ':' or ',' or '(' or '#' or '_') return new(type, line.ToArray(), [], type is '_');

        int length = int.Parse(line);
        if (length < 0) return new(type, [], [], IsNull: true);
        if (type is '$' or '=')
        {
            if (input.Length < consumed + length + 2) return null;
            ReadOnlySpan<byte> content = input.Slice(consumed, length);
            consumed += length + 2;
            input[..consumed].EndsWith("\r\n"u8).ShouldBeTrue("a bulk string has its announced length");
            return new(type, (type is '=' ? content["txt:".Length..] : content).ToArray(), []);
        }

        "*~>%".ShouldContain(type);
        List<RespReply> items = [];
        while (items.Count < (type is '%' ? 2 * length : length))
        {
            if (Parse(input[consumed..], out int itemLength) is not { } item) return null;
            items.Add(item);
            consumed += itemLength;
        }

        return new(type, [], items);
    }
}
