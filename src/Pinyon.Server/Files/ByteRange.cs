using System.Runtime.InteropServices;

namespace Pinyon.Server.Files;

/// <summary>The part of a value that a client asks for, before the value's length is known.</summary>
/// <param name="Offset">The distance of the first byte from the start of the value, or from its end.</param>
/// <param name="IsFromEnd">Whether the offset counts from the end.</param>
/// <param name="MaxLength">The most bytes that the client needs.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ByteRange(long Offset, bool IsFromEnd = false, long MaxLength = long.MaxValue)
{
    public static ByteRange All => new(Offset: 0);

    /// <summary>The range of a client that needs only the metadata.</summary>
    public static ByteRange None => new(Offset: 0, IsFromEnd: true);

    /// <summary>The first byte in a value that fits into one entry.</summary>
    public Index Start => new(int.CreateSaturating(Offset), IsFromEnd);

    /// <summary>Returns the position of the first byte, and the position after the last one, within a value.</summary>
    public (long Start, long End) Locate(long length)
    {
        long start = Math.Clamp(IsFromEnd ? length - Offset : Offset, 0, length);
        return (start, start + Math.Min(MaxLength, length - start));
    }
}
