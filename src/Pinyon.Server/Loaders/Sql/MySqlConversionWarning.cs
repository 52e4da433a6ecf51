namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// A warning of MySQL or MariaDB that it could not convert all of a text to a number or a date, such as <c>Truncated
/// incorrect DECIMAL value: '7abc'</c>. The text may be the query's key, or unrelated data.
/// </summary>
/// <remarks>
/// The message shortens a long text, and replaces some characters with <c>?</c> or a backslash escape. Only the
/// beginning of the text is therefore compared with a key, ignoring case for a query that uses <c>LOWER(@key)</c>.
/// </remarks>
internal sealed class MySqlConversionWarning
{
    /// <summary>The code of the warning, ER_TRUNCATED_WRONG_VALUE.</summary>
    public const int Code = 1292;

    /// <summary>A number of characters that always fit into the 128 bytes that the message quotes.</summary>
    private const int MaxComparedLength = 32;

    // The beginning of the quoted text that is certainly unchanged, and the character that ends it, if there is one.
    private readonly string _start;
    private readonly char? _terminator;

    public MySqlConversionWarning(string message)
    {
        ReadOnlySpan<char> text = message.AsSpan(message.IndexOf('\'', StringComparison.Ordinal) + 1);
        text = text[..Math.Min(text.Length, MaxComparedLength)];
        int end = text.IndexOfAny('\'', '?', '\\');
        _start = (end < 0 ? text : text[..end]).ToString();
        _terminator = end < 0 ? null : text[end];
    }

    /// <summary>Returns whether the converted text is <paramref name="key"/>.</summary>
    public bool Quotes(string key)
    {
        if (!key.StartsWith(_start, StringComparison.OrdinalIgnoreCase)) return false;
        if (key.Length == _start.Length) return _terminator is null or '\'';

        char next = key[_start.Length];
        return _terminator switch
        {
            null => true,
            '\'' => next is '\'',
            _ => next == _terminator || next is < ' ' or > '~',
        };
    }

    /// <summary>Returns whether the query may have cut the converted text out of <paramref name="key"/>.</summary>
    public bool QuotesPartOf(string key) =>
        _start.Length > 0 && key.Contains(_start, StringComparison.OrdinalIgnoreCase);
}
