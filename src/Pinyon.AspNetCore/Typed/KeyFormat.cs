using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Converts the keys of a typed group to the text under which they are stored, and back.</summary>
/// <param name="format">Returns the text of a key.</param>
/// <param name="parse">Returns the key of a text. It may throw.</param>
internal class KeyFormat<TKey>(Func<TKey, string> format, Func<string, TKey> parse)
    where TKey : notnull
{
    /// <summary>Returns the format that the application has registered, or else the built-in one.</summary>
    public static KeyFormat<TKey> Get(IServiceProvider services, string group) =>
        services.GetService<KeyFormat<TKey>>() ?? (KeyFormat<TKey>)CreateBuiltIn(group);

    /// <summary>Returns the text of a caller's key.</summary>
    /// <exception cref="ArgumentException">The text may be that of another key.</exception>
    public virtual string Format(TKey key) => GetText(key);

    /// <summary>Returns the key whose text this is. Other spellings, such as <c>042</c>, are refused.</summary>
    /// <remarks>An entry under another spelling would survive the removal of its key.</remarks>
    public bool TryParse(string text, [MaybeNullWhen(false)] out TKey key)
    {
        try
        {
            key = parse(text);
            return GetText(key) == text;
        }
        catch (Exception)
        {
            // The text comes from any client, and a parser may reject it with any exception.
            key = default;
            return false;
        }
    }

    /// <summary>Looks a key up in an L1 cache. The built-in formats allocate nothing.</summary>
    public virtual L1Entry? Find(L1Cache l1, TKey key) => l1.Find(GetText(key));

    /// <summary>Returns the key of a text that <see cref="Format"/> has returned.</summary>
    protected TKey ParseFormatted(string text) => parse(text);

    private string GetText(TKey key) => key is null ? throw new ArgumentNullException(nameof(key)) : format(key);

    private static object CreateBuiltIn(string group) => default(TKey) switch
    {
        int => new SpanKeyFormat<int>(),
        long => new SpanKeyFormat<long>(),
        short => new SpanKeyFormat<short>(),
        sbyte => new SpanKeyFormat<sbyte>(),
        uint => new SpanKeyFormat<uint>(),
        ulong => new SpanKeyFormat<ulong>(),
        ushort => new SpanKeyFormat<ushort>(),
        byte => new SpanKeyFormat<byte>(),
        Guid => new SpanKeyFormat<Guid>(),
        DateOnly => new SpanKeyFormat<DateOnly>(pattern: "O"),
        Enum => CreateForEnum(),
        null when typeof(TKey) == typeof(string) => new KeyFormat<string>(static key => key, static text => text),
        _ => throw new InvalidOperationException(
            $"The group '{group}' cannot store keys of the type {typeof(TKey)} as text. Use a string, an integer, an "
            + "enum, a Guid or a DateOnly, or call AddKeyFormat with a formatter and a parser. The key is the loader's "
            + "first parameter, and a loader that takes a list of keys needs AddBatchGroup."),
    };

    private static KeyFormat<TKey> CreateForEnum()
    {
        var names =
            Enum.GetNames(typeof(TKey)).Select(Parse).Distinct().ToDictionary(key => key, key => key.ToString()!);
        return new(key => names.GetValueOrDefault(key) ?? key.ToString()!, Parse);

        static TKey Parse(string text) => (TKey)Enum.Parse(typeof(TKey), text);
    }
}

/// <summary>An application's format. It refuses a key that its parser does not restore from the key's text.</summary>
internal sealed class CheckedKeyFormat<TKey>(Func<TKey, string> format, Func<string, TKey> parse)
    : KeyFormat<TKey>(format, parse)
    where TKey : notnull
{
    public override string Format(TKey key)
    {
        string text = base.Format(key);
        return IsRestored(key, text) ? text : throw new ArgumentException(
            $"The parser of AddKeyFormat does not restore this {typeof(TKey)} from its text, so another key may have "
            + "the same text. Format all of the key's parts, and escape the separators in them.",
            nameof(key));
    }

    // The entry's text has passed Format, so an equal key needs no further check.
    public override L1Entry? Find(L1Cache l1, TKey key) => base.Find(l1, key) is { } entry
        && (EqualityComparer<TKey>.Default.Equals(key, ParseFormatted(entry.Key)) || IsRestored(key, entry.Key))
            ? entry
            : null;

    private bool IsRestored(TKey key, string text) => TryParse(text, out TKey? parsed)
        && (EqualityComparer<TKey>.Default.Equals(key, parsed) || !HasValueEquality(parsed, text));

    // A record with an array differs from a second result of the parser. Other classes keep the default hash code.
    private bool HasValueEquality(TKey parsed, string text) =>
        TryParse(text, out TKey? again)
        && EqualityComparer<TKey>.Default.Equals(parsed, again)
        && parsed.GetHashCode() != RuntimeHelpers.GetHashCode(parsed);
}

/// <summary>The format of a type that writes its text to the stack.</summary>
/// <param name="pattern">The format string, or null for the type's default.</param>
internal sealed class SpanKeyFormat<TKey>(string? pattern = null) : KeyFormat<TKey>(
    CreateFormatter(pattern), static text => TKey.Parse(text, CultureInfo.InvariantCulture))
    where TKey : struct, ISpanFormattable, IParsable<TKey>
{
    /// <summary>The length of a <see cref="Guid"/>, which has the longest text.</summary>
    private const int MaxLength = 36;

    public override L1Entry? Find(L1Cache l1, TKey key)
    {
        Span<char> text = stackalloc char[MaxLength];
        return key.TryFormat(text, out int length, pattern, CultureInfo.InvariantCulture)
            ? l1.Find(text[..length])
            : null;
    }

    private static Func<TKey, string> CreateFormatter(string? pattern) =>
        key => key.ToString(pattern, CultureInfo.InvariantCulture);
}
