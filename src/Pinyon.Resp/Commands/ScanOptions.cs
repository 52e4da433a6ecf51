using System.Globalization;
using Pinyon.Resp.Codec;
using Pinyon.Values;

namespace Pinyon.Resp.Commands;

/// <summary>The options of SCAN, HSCAN, SSCAN and ZSCAN.</summary>
/// <param name="Count">The number of keys or items to examine.</param>
/// <param name="Pattern">The argument of <c>MATCH</c>, or null.</param>
internal sealed record ScanOptions(int Count, ReadOnlyMemory<byte>? Pattern)
{
    /// <summary>The number at which <see cref="Count"/> is capped.</summary>
    public const int MaxCount = 10_000;

    private const int DefaultCount = 10;

    public static readonly string PatternTooLong = $"ERR a pattern can have at most {KeyPattern.MaxLength} bytes";

    private KeyPattern? _glob;

    public EntryType? Type { get; init; }

    /// <summary>Whether the client asked for a type that no entry can have.</summary>
    public bool HasUnknownType { get; init; }

    /// <summary>Whether HSCAN has the option <c>NOVALUES</c>.</summary>
    public bool OmitsValues { get; init; }

    /// <summary>Parses a cursor. Returns an error text if it is invalid.</summary>
    public static string? ParseCursor(ReadOnlySpan<byte> text, out ulong cursor)
    {
        // Redis accepts whatever C's strtoul does, including a sign and the empty string.
        Int128 number = 0;
        bool isNumber = text.IsEmpty
            || Int128.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number);
        cursor = (ulong)number;
        return isNumber && number <= ulong.MaxValue && number >= -(Int128)ulong.MaxValue ? null : "ERR invalid cursor";
    }

    /// <summary>Parses the arguments that follow the cursor. Returns an error text if one is invalid.</summary>
    /// <param name="arguments">The whole command.</param>
    /// <param name="collectionType">The type of the scanned collection, or null for SCAN.</param>
    /// <param name="options">The parsed options.</param>
    public static string? Parse(CommandArguments arguments, EntryType? collectionType, out ScanOptions options)
    {
        options = new ScanOptions(DefaultCount, Pattern: null);
        bool scansKeys = collectionType is null;
        for (int i = scansKeys ? 2 : 3; i < arguments.Count; i++)
        {
            if (collectionType is EntryType.Hash && arguments.Is(i, "NOVALUES"u8))
            {
                options = options with { OmitsValues = true };
                continue;
            }

            int name = i++;
            if (i == arguments.Count) return RespErrors.Syntax;
            if (arguments.Is(name, "COUNT"u8))
            {
                if (!arguments.TryGetInt64(i, out long count)) return RespErrors.NotInteger;
                if (count < 1) return RespErrors.Syntax;
                options = options with { Count = (int)Math.Min(count, MaxCount) };
            }
            else if (arguments.Is(name, "MATCH"u8))
            {
                if (arguments[i].Length > KeyPattern.MaxLength) return PatternTooLong;
                options = options with { Pattern = arguments[i].ToArray() };
            }
            else if (scansKeys && arguments.Is(name, "TYPE"u8))
            {
                EntryType? type = TypeNames.Find(arguments[i]);
                options = options with { Type = type, HasUnknownType = type is null };
            }
            else
            {
                return RespErrors.Syntax;
            }
        }

        return null;
    }

    /// <summary>Returns the <c>ReturnedItems</c> of a collection's scan, which may be invalid.</summary>
    public static long CountItems(CommandArguments arguments) =>
        Parse(arguments, EntryType.Hash, out ScanOptions options) is null ? options.Count : 0;

    /// <summary>Returns whether a field or member matches <see cref="Pattern"/>.</summary>
    public bool Matches(ReadOnlySpan<byte> name)
    {
        if (Pattern is not { Span: not [(byte)'*'] } text) return true;

        // In Redis, an empty pattern matches only the empty name, and the only other pattern that matches it is "*".
        return name.IsEmpty == text.IsEmpty && (_glob ??= new KeyPattern(text)).Matches(name);
    }
}
