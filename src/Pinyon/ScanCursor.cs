using System.Globalization;
using System.Runtime.InteropServices;

namespace Pinyon;

/// <summary>The position of a cluster-wide key scan: a member, and a position within that member's keys.</summary>
/// <remarks>
/// The <c>default</c> value starts a scan, and in <see cref="ScanPage.Next"/> it marks the end. Members are scanned in
/// name order, so a cursor remains valid when members join or leave. A member that has left is skipped, and the keys
/// of a member that is down are listed from its fallback nodes.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ScanCursor
{
    internal ScanCursor(string member, ulong position)
    {
        Member = member;
        Position = position;
    }

    /// <summary>The name of the member to scan next, or null to start with the first member.</summary>
    internal string? Member { get; }

    /// <summary>
    /// An opaque position within the keys of <see cref="Member"/>, or 0 to start with that member's first key.
    /// </summary>
    internal ulong Position { get; }

    /// <summary>
    /// The name of the member that lists keys in place of <see cref="Member"/>, which is down, or null. If it is set,
    /// <see cref="Position"/> refers to the keys of this fallback node.
    /// </summary>
    internal string? FallbackNode { get; init; }

    /// <summary>Parses a cursor from the text that <see cref="ToString"/> produces.</summary>
    /// <param name="text">The text of a cursor. <c>0</c> stands for <c>default</c>.</param>
    /// <param name="cursor">The parsed cursor, or <c>default</c> if parsing fails.</param>
    /// <returns>True if <paramref name="text"/> is a valid cursor.</returns>
    public static bool TryParse(string? text, out ScanCursor cursor)
    {
        cursor = default;
        if (text is null or "0") return text is not null;

        // The text is "position.member" or "position-length.memberfallback", where length is that of the member's
        // name. Both numbers are hexadecimal. No character could separate the names, because a name may contain any.
        if (text.Split('.', 2) is not [string numbers, string name]) return false;
        string[] fields = numbers.Split('-', 2);
        if (!TryParseHex(fields[0], out ulong position)) return false;

        string? fallbackNode = null;
        if (fields is [_, string lengthText])
        {
            if (!TryParseHex(lengthText, out ulong length) || length > (ulong)name.Length) return false;
            fallbackNode = name[(int)length..];
            name = name[..(int)length];
            if (!Pinyon.Member.IsValidName(fallbackNode)) return false;
        }

        if (!Pinyon.Member.IsValidName(name)) return false;
        cursor = new(name, position) { FallbackNode = fallbackNode };
        return true;
    }

    /// <summary>Formats the cursor as text that a client can send back to continue the scan.</summary>
    public override string ToString() => this switch
    {
        { Member: null } => "0",
        { FallbackNode: null } => $"{Position:x}.{Member}",
        _ => $"{Position:x}-{Member.Length:x}.{Member}{FallbackNode}",
    };

    private static bool TryParseHex(string text, out ulong number) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, null, out number);
}
