using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>The source of a script, and the form in which it is compiled.</summary>
internal sealed partial class Script(byte[] source)
{
    /// <summary>The maximum length of a script's source.</summary>
    public const int MaxBytes = 256 << 10;

    private static long _lastId;

    /// <summary>The key of the compiled script in each <see cref="LuaState"/>.</summary>
    public long Id { get; } = Interlocked.Increment(ref _lastId);

    public string Sha { get; } = ComputeSha(source);

    public byte[] Source => source;

    /// <summary>Whether the first line is <c>#!lua</c> with the flag <c>no-writes</c>.</summary>
    public bool IsReadOnly { get; } =
        source.AsSpan(0, GetHeaderLength(source)).IndexOf("no-writes"u8) >= 0;

    /// <summary>The source with the sandbox's joiner in each concatenation, which formats numbers as Lua 5.1.</summary>
    public byte[] Code
    {
        get
        {
            string text = Encoding.Latin1.GetString(source.AsSpan(GetHeaderLength(source)));
            text = Tokens().Replace(text, static token => token.Value is ".." ? " .. __joiner .. " : token.Value);
            return Encoding.Latin1.GetBytes($"local _ENV, __joiner = ...; {text}");
        }
    }

    [SuppressMessage("Security", "CA5350", Justification = "The Redis protocol names scripts by their SHA-1.")]
    public static string ComputeSha(ReadOnlySpan<byte> bytes) => Convert.ToHexStringLower(SHA1.HashData(bytes));

    private static int GetHeaderLength(ReadOnlySpan<byte> text) =>
        text.StartsWith("#!lua"u8) ? Math.Max(text.IndexOf((byte)'\n'), 0) : 0;

    // Matches long strings and comments, line comments, quoted strings, and dots. An unfinished token extends to the
    // end, so the search takes linear time.
    [GeneratedRegex("""
        (?:--)?\[(?<level>=*)\[.*?(?:\]\k<level>\]|\z)|--[^\r\n]*|"(?>[^"\\]+|\\.)*"?|'(?>[^'\\]+|\\.)*'?|\.\.\.?
        """, RegexOptions.Singleline | RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Tokens();
}
