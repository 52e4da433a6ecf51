using System.Buffers.Binary;
using System.Buffers.Text;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Entries;

namespace Pinyon.Values;

/// <summary>
/// Encodes and decodes an entry's tags: one byte for the count, then each tag preceded by one byte for its length.
/// </summary>
internal static class TagList
{
    public const int MaxTags = 16;

    public const int MaxTagBytes = 255;

    /// <summary>The maximum size of an encoded tag list, in bytes.</summary>
    public const int MaxLength = 1 + MaxTags * (1 + MaxTagBytes);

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

    /// <summary>The length of one tag's hash in a combined tag (see <see cref="Fit"/>): 8 bytes in base64url.</summary>
    public const int HashLength = 11;

    /// <summary>The highest number of tags that <see cref="Fit"/> can represent exactly.</summary>
    public const int MaxCombinedTags = MaxTags * HashesPerCombinedTag;

    private const string HashesPrefix = "\0#";
    private const string NamesPrefix = "\0+";
    private const int HashesPerCombinedTag = (MaxTagBytes - 2) / HashLength;

    public static readonly ulong AnyHash = StableHash.Of(StrictUtf8.GetBytes(Any));
    public static readonly ulong ExpiredHash = StableHash.Of(StrictUtf8.GetBytes(Expired));

    /// <summary>
    /// Returns distinct tags that an entry can store in place of any number of valid tags. If there are too many, they
    /// are replaced by reserved combined tags: <c>\0+</c> followed by several tags that each end in <c>\0</c> or, if
    /// those do not fit, <c>\0#</c> followed by the hashes of several tags. Beyond <see cref="MaxCombinedTags"/>, they
    /// are replaced by <see cref="Any"/>. The input may contain combined tags.
    /// </summary>
    public static string[] Fit(string[] tags)
    {
        if (tags.Length <= 1) return tags;

        tags = [.. tags.SelectMany(SplitNames).Distinct(StringComparer.Ordinal)];
        if (tags.Length <= MaxTags) return tags;
        if (TryCombineNames(tags) is { } combined) return combined;

        string[] hashes = [.. tags.SelectMany(FormatHashes).Distinct(StringComparer.Ordinal)];
        return hashes.Length <= MaxCombinedTags
            ? [.. hashes.Chunk(HashesPerCombinedTag).Select(chunk => HashesPrefix + string.Concat(chunk))]
            : [Any];
    }

    /// <summary>Returns the encoded hashes in a combined tag (see <see cref="Fit"/>), or none for other tags.</summary>
    public static ReadOnlySpan<byte> GetCombinedHashes(ReadOnlySpan<byte> tag) =>
        tag.StartsWith("\0#"u8) ? tag[2..] : default;

    /// <summary>Returns the names in a combined tag (see <see cref="Fit"/>), or none for other tags.</summary>
    public static ReadOnlySpan<byte> GetCombinedNames(ReadOnlySpan<byte> tag) =>
        tag.StartsWith("\0+"u8) ? tag[2..] : default;

    /// <summary>Returns stored tags for display. Tags whose names were not stored are described instead.</summary>
    public static IEnumerable<string> Describe(IEnumerable<string> tags)
    {
        int hashCount = 0;
        foreach (string tag in tags.SelectMany(SplitNames))
        {
            if (tag is Any) yield return "(all tags)";
            else if (tag.StartsWith('\0')) hashCount += FormatHashes(tag).Count();
            else yield return tag;
        }

        if (hashCount > 0) yield return $"(tags stored as hashes: {hashCount})";
    }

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
    public static ReadOnlySpan<byte> ReadNext(scoped ref ReadOnlySpan<byte> rest)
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

    /// <summary>Decodes a tag list, or an empty span, into strings.</summary>
    public static string[] DecodeNames(ReadOnlySpan<byte> list) =>
        list.IsEmpty ? [] : [.. Decode(list).Select(static tag => Encoding.UTF8.GetString(tag.Span))];

    /// <summary>
    /// Validates the number and lengths of an entry's tags, and returns an error message, or null if the tags are
    /// valid.
    /// </summary>
    public static string? Validate(IReadOnlyList<string> tags) => tags.Count > MaxTags
        ? $"An entry can have at most {MaxTags} tags; this one has {tags.Count}."
        : tags.Select(Validate).FirstOrDefault(error => error is not null);

    private static string? Validate(string tag)
    {
        if (string.IsNullOrEmpty(tag) || Encoding.UTF8.GetByteCount(tag) > MaxTagBytes)
        {
            return $"A tag must have 1 to {MaxTagBytes} bytes in UTF-8.";
        }

        return StrictUtf8.GetValidationError(tag) is { } error ? $"A tag {error}." : null;
    }

    private static string[] SplitNames(string tag) => tag.StartsWith(NamesPrefix, StringComparison.Ordinal)
        ? tag[NamesPrefix.Length..].Split('\0', StringSplitOptions.RemoveEmptyEntries)
        : [tag];

    private static string[]? TryCombineNames(string[] tags)
    {
        if (tags.Length > MaxCombinedTags || tags.Any(tag => tag.Contains('\0', StringComparison.Ordinal))) return null;

        List<string> combined = [NamesPrefix];
        foreach (string tag in tags)
        {
            string extended = $"{combined[^1]}{tag}\0";
            if (Encoding.UTF8.GetByteCount(extended) <= MaxTagBytes) combined[^1] = extended;
            else combined.Add($"{NamesPrefix}{tag}\0");
        }

        return Validate(combined) is null ? [.. combined] : null;
    }

    private static IEnumerable<string> FormatHashes(string tag) =>
        tag.StartsWith(HashesPrefix, StringComparison.Ordinal) && Ascii.IsValid(tag)
            ? Enumerable.Range(0, (tag.Length - HashesPrefix.Length) / HashLength)
                .Select(i => tag.Substring(HashesPrefix.Length + (i * HashLength), HashLength))
            : [FormatHash(tag)];

    private static string FormatHash(string tag)
    {
        Span<byte> hash = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(hash, StableHash.Of(StrictUtf8.GetBytes(tag)));
        return Base64Url.EncodeToString(hash);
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
