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

    /// <summary>
    /// The maximum number of <see cref="JumpTokens"/> in a script. The compiler cannot be interrupted, and its time
    /// grows with the square of that number.
    /// </summary>
    public const int MaxJumps = 4096;

    /// <summary>The number of runs from which <see cref="UsesOnlyDeclaredKeys"/> may become true.</summary>
    public const int MinObservedRuns = 32;

    private static readonly string[] JumpTokens = ["and", "or", "elseif", "break", "goto", "::"];
    private static readonly string[] Flags =
        ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

    private static long _lastId;

    private int _observedRuns;
    private volatile bool _hasUsedUndeclaredKeys;

    /// <summary>The key of the compiled script in each <see cref="LuaState"/>.</summary>
    public long Id { get; } = Interlocked.Increment(ref _lastId);

    public string Sha { get; } = ComputeSha(source);

    public byte[] Source => source;

    /// <summary>
    /// Whether a client has loaded the script or asked for it by its SHA-1, and thus relies on the cache to keep it.
    /// </summary>
    public bool IsLoaded { get; set; }

    /// <summary>The logical time of the <see cref="ScriptCache"/> at which the script was last used.</summary>
    public long LastUsedAt { get; set; }

    /// <summary>Whether the first line is <c>#!lua</c> with the flag <c>no-writes</c>.</summary>
    public bool IsReadOnly { get; } =
        source.AsSpan(0, GetHeaderLength(source)).IndexOf("no-writes"u8) >= 0;

    /// <summary>Whether this node has seen the script use a key outside KEYS.</summary>
    public bool HasUsedUndeclaredKeys => _hasUsedUndeclaredKeys;

    /// <summary>Whether this node has seen many runs of the script, and none of them used a key outside KEYS.</summary>
    public bool UsesOnlyDeclaredKeys => _observedRuns >= MinObservedRuns && !_hasUsedUndeclaredKeys;

    /// <summary>The source with the sandbox's joiner in each concatenation, which formats numbers as Lua 5.1.</summary>
    public byte[] Code
    {
        get
        {
            string text =
                Tokens().Replace(Body, static token => token.Value is ".." ? " .. __joiner .. " : token.Value);
            return Encoding.Latin1.GetBytes($"local _ENV, __joiner = ...; {text}");
        }
    }

    private string Body => Encoding.Latin1.GetString(source.AsSpan(GetHeaderLength(source)));

    [SuppressMessage("Security", "CA5350", Justification = "The Redis protocol names scripts by their SHA-1.")]
    public static string ComputeSha(ReadOnlySpan<byte> bytes) => Convert.ToHexStringLower(SHA1.HashData(bytes));

    /// <summary>Updates <see cref="UsesOnlyDeclaredKeys"/>.</summary>
    public void RecordRun(bool hasUsedUndeclaredKeys)
    {
        if (hasUsedUndeclaredKeys) _hasUsedUndeclaredKeys = true;
        else if (_observedRuns < MinObservedRuns) Interlocked.Increment(ref _observedRuns);
    }

    /// <summary>Returns the error reply if the script must not be passed to the compiler.</summary>
    public string? FindError()
    {
        string header = Encoding.Latin1.GetString(source.AsSpan(0, GetHeaderLength(source)));
        if (header.Length > 0 && FindHeaderError(header) is { } error) return error;

        string body = Body;
        int jumps = 0;
        foreach (ValueMatch token in Tokens().EnumerateMatches(body))
        {
            if (JumpTokens.AsSpan().Contains(body.Substring(token.Index, token.Length))) jumps++;
        }

        return jumps > MaxJumps ? $"ERR a script can have at most {MaxJumps} of: {string.Join(' ', JumpTokens)}" : null;
    }

    private static string? FindHeaderError(string header)
    {
        const string FlagsPrefix = "flags=";
        string[] words = header.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (words[0] is not "#!lua") return $"ERR Unexpected engine in script shebang: {words[0]}";
        foreach (string option in words[1..])
        {
            if (!option.StartsWith(FlagsPrefix, StringComparison.Ordinal))
            {
                return $"ERR Unknown lua shebang option: {option}";
            }

            string[] flags = option[FlagsPrefix.Length..].Split(',', StringSplitOptions.RemoveEmptyEntries);
            string? unknown = flags.Except(Flags, StringComparer.Ordinal).FirstOrDefault();
            if (unknown is not null) return $"ERR Unexpected flag in script shebang: {unknown}";
        }

        return null;
    }

    private static int GetHeaderLength(ReadOnlySpan<byte> text) =>
        text.StartsWith("#!"u8) ? Math.Max(text.IndexOf((byte)'\n'), 0) : 0;

    // Matches long strings and comments, line comments, quoted strings, dots and jump tokens. An unfinished token
    // extends to the end, so the search takes linear time.
    [GeneratedRegex(
        """(?:--)?\[(?<level>=*)\[.*?(?:\]\k<level>\]|\z)|--[^\r\n]*|"(?>[^"\\]+|\\.)*"?|'(?>[^'\\]+|\\.)*'?"""
            + @"|\.\.\.?|\b(?:and|or|elseif|break|goto)\b|::",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Tokens();
}
