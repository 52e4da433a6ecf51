using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Pinyon.Loading;
using Pinyon.Text;

namespace Pinyon.Entries;

/// <summary>
/// Encodes and decodes an entry's tags: one byte for the count, then each tag preceded by one byte for its length.
/// </summary>
internal static class TagList
{
    /// <summary>The maximum size of an encoded tag list, in bytes.</summary>
    public const int MaxLength = 1 + LoadResultValidator.MaxTags * (1 + LoadResultValidator.MaxTagBytes);

    /// <summary>
    /// A reserved wildcard tag for entries that have too many tags to store. Removing any tag invalidates an entry that
    /// has this tag.
    /// </summary>
    public const string Any = "\0any";

    /// <summary>
    /// A reserved tag that no entry has. Removing this tag makes in-process (L1) caches treat all existing entries as
    /// expired, by raising <see cref="InvalidationWatermarks.Expired"/>.
    /// </summary>
    public const string Expired = "\0expired";

    public static byte[] Encode(IReadOnlyList<string> tags) =>
        Pack(tags.Count, tags.Select(tag => (ReadOnlyMemory<byte>)StrictUtf8.GetBytes(tag)));

    public static byte[] Encode(IReadOnlyList<ReadOnlyMemory<byte>> tags) => Pack(tags.Count, tags);

    /// <summary>Returns the size in bytes of the encoded tag list at the start of <paramref name="bytes"/>.</summary>
    public static int GetEncodedLength(ReadOnlySpan<byte> bytes)
    {
        int length = 1;
        for (int i = 0; i < bytes[0]; i++)
        {
            length += 1 + bytes[length];
        }

        return length;
    }

    /// <summary>
    /// Returns the next tag and advances <paramref name="rest"/> past it. The caller skips the count byte first, and
    /// calls this method once per tag.
    /// </summary>
    public static ReadOnlySpan<byte> ReadNext(ref ReadOnlySpan<byte> rest)
    {
        ReadOnlySpan<byte> tag = rest.Slice(1, rest[0]);
        rest = rest[(1 + tag.Length)..];
        return tag;
    }

    /// <summary>Decodes a tag list into an array with a copy of each tag.</summary>
    public static ImmutableArray<ReadOnlyMemory<byte>> Decode(ReadOnlySpan<byte> list)
    {
        var tags = new ReadOnlyMemory<byte>[list[0]];
        ReadOnlySpan<byte> rest = list[1..];
        for (int i = 0; i < tags.Length; i++)
        {
            tags[i] = ReadNext(ref rest).ToArray();
        }

        return ImmutableCollectionsMarshal.AsImmutableArray(tags);
    }

    private static byte[] Pack(int count, IEnumerable<ReadOnlyMemory<byte>> tags)
    {
        if (count == 0)
        {
            return [];
        }

        List<byte> bytes = [(byte)count];
        foreach (ReadOnlyMemory<byte> tag in tags)
        {
            bytes.Add((byte)tag.Length);
            bytes.AddRange(tag.Span);
        }

        return [.. bytes];
    }
}
