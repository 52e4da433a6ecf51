using System.Globalization;
using System.Runtime.InteropServices;

namespace Pinyon.Scans;

/// <summary>The position of a cluster-wide key scan.</summary>
/// <remarks>
/// The <c>default</c> value starts a scan, and in <see cref="ScanPage.Next"/> it marks the end. A cursor is valid on
/// every node and does not expire. After members have joined, left or restarted, the scan can repeat keys.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ScanCursor
{
    internal ScanCursor(uint passId, ulong position)
    {
        PassId = passId;
        Position = position;
    }

    /// <summary>Identifies the slots that remain to be scanned, and the process that is listing its keys.</summary>
    internal uint PassId { get; }

    /// <summary>An opaque position in the store of the member that is listing its keys, or 0 at its start.</summary>
    internal ulong Position { get; }

    /// <summary>Parses a cursor from the text that <see cref="ToString"/> produces.</summary>
    /// <param name="text">The text of a cursor. <c>0</c> stands for <c>default</c>.</param>
    /// <param name="cursor">The parsed cursor, or <c>default</c> if parsing fails.</param>
    /// <returns>True if <paramref name="text"/> is a valid cursor.</returns>
    public static bool TryParse(string? text, out ScanCursor cursor)
    {
        cursor = default;
        if (text is null or "0") return text is not null;

        if (text.Split('.', 2) is not [string passText, string positionText]) return false;
        if (!uint.TryParse(passText, NumberStyles.AllowHexSpecifier, null, out uint passId)) return false;
        if (!ulong.TryParse(positionText, NumberStyles.AllowHexSpecifier, null, out ulong position)) return false;

        cursor = new ScanCursor(passId, position);
        return true;
    }

    /// <summary>Formats the cursor as text that a client can send back to continue the scan.</summary>
    public override string ToString() => this == default ? "0" : $"{PassId:x}.{Position:x}";
}
