using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Pinyon.AspNetCore.L1;

namespace Pinyon.AspNetCore.Typed;

/// <summary>
/// Creates the format of a value tuple: the texts of its parts, joined by colons, as in <c>acme:42</c>. A backslash
/// precedes each colon and each backslash of a part.
/// </summary>
internal static class TupleKeyFormat
{
    private const char Separator = ':';
    private const char Escape = '\\';

    // Native AOT keeps a constructor for all tuple types if the program reflects on it in their generic definition.
    private static readonly ConstructorInfo[] Constructors =
    [
        .. typeof(ValueTuple<,>).GetConstructors(),
        .. typeof(ValueTuple<,,>).GetConstructors(),
        .. typeof(ValueTuple<,,,>).GetConstructors(),
        .. typeof(ValueTuple<,,,,>).GetConstructors(),
        .. typeof(ValueTuple<,,,,,>).GetConstructors(),
        .. typeof(ValueTuple<,,,,,,>).GetConstructors(),
    ];

    /// <summary>Returns whether a type is a value tuple of two to seven parts.</summary>
    public static bool IsTuple(Type type) => FindConstructor(type) is not null;

    /// <summary>Creates the format of a tuple type from the formats of its parts, which check their own keys.</summary>
    /// <typeparam name="T">The tuple type, or <see cref="object"/>.</typeparam>
    public static KeyFormat<T> Create<T>(Type type, KeyFormat<object>[] parts)
        where T : notnull
    {
        var constructor = (ConstructorInfo)type.GetMemberWithSameMetadataDefinitionAs(FindConstructor(type)!);
        return new(key => Format((ITuple)key, parts), text => (T)constructor.Invoke(Parse(text, parts)))
        {
            ComparesKeys = parts.All(static part => part.ComparesKeys) && TupleHash<T>.Compute is not null,
            MergeLoadsBy = GetPartition,
        };
    }

    private static ConstructorInfo? FindConstructor(Type type) => type.IsGenericType
        ? Array.Find(Constructors, each => each.DeclaringType == type.GetGenericTypeDefinition())
        : null;

    private static string Format(ITuple key, KeyFormat<object>[] parts)
    {
        string[] texts = new string[parts.Length];
        for (int i = 0; i < parts.Length; i++)
        {
            object part = key[i] ?? throw new ArgumentException($"Part {i + 1} of the key is null.", nameof(key));
            texts[i] = parts[i].Format(part).Replace(@"\", @"\\").Replace(":", @"\:");
        }

        return string.Join(Separator, texts);
    }

    // The caller refuses other spellings, such as a needless escape, by formatting the result.
    private static object[] Parse(string text, KeyFormat<object>[] parts)
    {
        List<StringBuilder> texts = [new()];
        for (int i = 0; i < text.Length; i++)
        {
            if (text[i] is not Separator) texts[^1].Append(text[i] is Escape ? text[++i] : text[i]);
            else if (texts.Count < parts.Length) texts.Add(new());
            else throw new FormatException("The key has too many parts.");
        }

        return [.. parts.Select((part, index) => part.Parse(texts[index].ToString()))];
    }

    /// <summary>Returns the text before the last separator, or null if a client's key has none.</summary>
    private static string? GetPartition(CacheKey key)
    {
        string text = key.ToString();
        int last = -1;
        for (int i = 0; i < text.Length; i += text[i] is Escape ? 2 : 1)
        {
            if (text[i] is Separator) last = i;
        }

        return last < 0 ? null : text[..last];
    }
}
