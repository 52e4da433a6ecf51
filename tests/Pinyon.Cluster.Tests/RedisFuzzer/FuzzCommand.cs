namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>A generated command.</summary>
/// <param name="Arguments">The name and the arguments, with one character for each byte.</param>
/// <param name="Comparison">How the replies of the two servers are compared.</param>
internal sealed record FuzzCommand(string[] Arguments, Comparison Comparison = Comparison.Exact)
{
    private const int MaxShownLength = 200;

    public string Name => Arguments[0].ToUpperInvariant();

    /// <summary>Whether the command can have several replies, as <c>SUBSCRIBE</c> has.</summary>
    public bool HasConfirmations => Name.EndsWith("SUBSCRIBE", StringComparison.Ordinal);

    /// <summary>Shortens a text with one character for each byte, and quotes it as redis-cli expects.</summary>
    public static string Quote(string text)
    {
        if (text.Length > MaxShownLength) return $"{Quote(text[..(MaxShownLength / 2)])}...({text.Length} bytes)";
        string escaped = string.Concat(text.Select(character => character switch
        {
            '\r' => @"\r",
            '\n' => @"\n",
            '"' or '\\' => $@"\{character}",
            < ' ' or > '~' => $@"\x{(int)character:x2}",
            _ => $"{character}",
        }));
        return escaped == text && text.Length > 0 && !text.Contains(' ') ? text : $"\"{escaped}\"";
    }

    public string Encode() =>
        $"*{Arguments.Length}\r\n{string.Concat(Arguments.Select(text => $"${text.Length}\r\n{text}\r\n"))}";

    public override string ToString() => string.Join(' ', Arguments.Select(Quote));
}
