using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Converts the keys of a typed group to the text under which they are stored, and back.</summary>
/// <remarks>In each built-in format, two keys have the same text exactly if they have the same bits.</remarks>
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

    /// <summary>Returns the text of a key, which may be that of another key.</summary>
    public string GetText(TKey key) => key is null ? throw new ArgumentNullException(nameof(key)) : format(key);

    /// <summary>Returns the key of a text that <see cref="Format"/> has returned.</summary>
    protected TKey ParseFormatted(string text) => parse(text);

    private static KeyFormat<T> Create<T>(string? pattern = null)
        where T : IFormattable, IParsable<T> => new(
        key => key.ToString(pattern, CultureInfo.InvariantCulture),
        static text => T.Parse(text, CultureInfo.InvariantCulture));

    private static object CreateBuiltIn(string group) => default(TKey) switch
    {
        int => Create<int>(),
        long => Create<long>(),
        short => Create<short>(),
        sbyte => Create<sbyte>(),
        uint => Create<uint>(),
        ulong => Create<ulong>(),
        ushort => Create<ushort>(),
        byte => Create<byte>(),
        Guid => Create<Guid>(),
        DateOnly => Create<DateOnly>(pattern: "O"),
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

    /// <summary>Returns whether a key may use its text, which has passed <see cref="Format"/> for some key.</summary>
    public bool IsKeyOf(TKey key, string text) =>
        EqualityComparer<TKey>.Default.Equals(key, ParseFormatted(text)) || IsRestored(key, text);

    private bool IsRestored(TKey key, string text) => TryParse(text, out TKey? parsed)
        && (EqualityComparer<TKey>.Default.Equals(key, parsed) || !HasValueEquality(parsed, text));

    // A record with an array differs from a second result of the parser. Other classes keep the default hash code.
    private bool HasValueEquality(TKey parsed, string text) =>
        TryParse(text, out TKey? again)
        && EqualityComparer<TKey>.Default.Equals(parsed, again)
        && parsed.GetHashCode() != RuntimeHelpers.GetHashCode(parsed);
}
