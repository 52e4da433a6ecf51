using System.Globalization;
using System.Text;

namespace Pinyon.Server.Files;

/// <summary>Some bytes of one version of a file. The name of a slice is such a range and a generation.</summary>
/// <param name="Key">The key of the file.</param>
/// <param name="Version">The <see cref="Values.FileDescription.Version"/>.</param>
/// <param name="Start">The position of the first byte.</param>
/// <param name="End">The position after the last byte.</param>
internal sealed record FileRange(CacheKey Key, UInt128 Version, long Start, long End)
{
    // A name is text, so that it can be read in a log: START END VERSION GENERATION KEY
    private const int NumberCount = 4;

    /// <summary>The longest key whose slices have valid names.</summary>
    public const int MaxKeyLength = CacheKey.MaxLength - 100;

    public long Length => End - Start;

    /// <summary>Returns the range in a name that <see cref="ToSliceName"/> has created.</summary>
    public static FileRange FromSliceName(CacheKey name)
    {
        string[] fields = Encoding.Latin1.GetString(name.Bytes.Span).Split(' ', NumberCount + 1);
        return new FileRange(
            new CacheKey(name.Bytes[^fields[NumberCount].Length..]),
            UInt128.Parse(fields[2], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            long.Parse(fields[0], CultureInfo.InvariantCulture),
            long.Parse(fields[1], CultureInfo.InvariantCulture));
    }

    public CacheKey ToSliceName(ulong generation)
    {
        string numbers = string.Create(CultureInfo.InvariantCulture, $"{Start} {End} {Version:x} {generation:x} ");
        return new CacheKey((byte[])[.. Encoding.ASCII.GetBytes(numbers), .. Key.Bytes.Span]);
    }
}
