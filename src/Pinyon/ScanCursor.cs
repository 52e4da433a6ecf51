using System.Globalization;
using System.Runtime.InteropServices;

namespace Pinyon;

/// <summary>The position of a cluster-wide key scan: a member, and a position within that member's keys.</summary>
/// <remarks>
/// The <c>default</c> value starts a scan, and in <see cref="ScanPage.Next"/> it marks the end. Members are scanned in
/// name order, so a cursor remains valid when members join or leave. A member that has left is skipped.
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

    /// <summary>Parses a cursor from the text that <see cref="ToString"/> produces.</summary>
    /// <param name="text">Either <c>0</c>, or a hexadecimal position followed by a dot and a member name.</param>
    /// <param name="cursor">The parsed cursor, or <c>default</c> if parsing fails.</param>
    /// <returns>True if <paramref name="text"/> is a valid cursor.</returns>
    public static bool TryParse(string? text, out ScanCursor cursor)
    {
        cursor = default;
        if (text is null or "0") return text is not null;

        int dot = text.IndexOf('.', StringComparison.Ordinal);
        string name = text[(dot + 1)..];
        if (dot < 1 || !Pinyon.Member.IsValidName(name)
            || !ulong.TryParse(text.AsSpan(0, dot), NumberStyles.AllowHexSpecifier, null, out ulong position))
        {
            return false;
        }

        cursor = new(name, position);
        return true;
    }

    /// <summary>Formats the cursor as text that a client can send back to continue the scan.</summary>
    public override string ToString() => Member is null ? "0" : $"{Position:x}.{Member}";
}
