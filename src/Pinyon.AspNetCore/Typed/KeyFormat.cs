using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Typed;

/// <summary>The format of a key type that is known only at run time.</summary>
internal abstract class KeyFormat
{
    /// <summary>Whether L1 may compare keys instead of their texts, because equal keys have the same text.</summary>
    public bool ComparesKeys { get; init; }

    /// <summary>The default of <see cref="GroupOptions.MergeLoadsBy"/> in a group with a batch loader.</summary>
    public Func<CacheKey, string?>? MergeLoadsBy { get; init; }

    /// <summary>Returns the same format for boxed keys, as a tuple needs for its parts.</summary>
    public abstract KeyFormat<object> Box();
}

/// <summary>Converts the keys of a typed group to the text under which they are stored, and back.</summary>
/// <param name="format">Returns the text of a key. Different keys have different texts.</param>
/// <param name="parse">Returns the key of a text. It may throw.</param>
internal class KeyFormat<TKey>(Func<TKey, string> format, Func<string, TKey> parse) : KeyFormat
    where TKey : notnull
{
    /// <summary>Returns the format that the application has registered, or else the built-in one.</summary>
    /// <exception cref="InvalidOperationException">The type has no format.</exception>
    public static KeyFormat<TKey> Get(IServiceProvider services, string group) =>
        (KeyFormat<TKey>)new KeyFormatProvider(services, group).Get<TKey>(typeof(TKey));

    public override KeyFormat<object> Box() =>
        new(key => Format((TKey)key), text => parse(text)) { ComparesKeys = ComparesKeys };

    /// <summary>Returns whether a key may use its text, which has passed <see cref="Format"/> for some key.</summary>
    public virtual bool IsKeyOf(TKey key, string text) => true;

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

    /// <summary>Returns the key of a text, which may have another spelling. Throws if the text is invalid.</summary>
    public TKey Parse(string text) => parse(text);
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
            $"The parser does not restore this {typeof(TKey)} from its text, so another key may have the same text. "
            + "In AddKeyFormat, format all of the key's parts, and escape the separators in them.",
            nameof(key));
    }

    public override bool IsKeyOf(TKey key, string text) =>
        EqualityComparer<TKey>.Default.Equals(key, Parse(text)) || IsRestored(key, text);

    private bool IsRestored(TKey key, string text) => TryParse(text, out TKey? parsed)
        && (EqualityComparer<TKey>.Default.Equals(key, parsed) || !HasValueEquality(parsed, text));

    // A record with an array differs from a second result of the parser. Other classes keep the default hash code.
    private bool HasValueEquality(TKey parsed, string text) =>
        TryParse(text, out TKey? again)
        && EqualityComparer<TKey>.Default.Equals(parsed, again)
        && parsed.GetHashCode() != RuntimeHelpers.GetHashCode(parsed);
}
