using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>Everything that a writer chooses about an entry, apart from its key and value.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryAttributes
{
    /// <summary>
    /// The time at which the entry expires, on the clock <see cref="NodeContext.EntryTime"/>, or 0 for never.
    /// </summary>
    public long ExpiresAt { get; init; }

    /// <summary>How many milliseconds the entry lives after its last access, or 0 for no limit.</summary>
    public long TimeToIdle { get; init; }

    /// <summary>The application-defined flags.</summary>
    public uint Flags { get; init; }

    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>The tags in <see cref="TagList"/> format, or empty if the entry has none.</summary>
    public ReadOnlyMemory<byte> Tags { get; init; }

    /// <summary>
    /// Returns the attributes of a stored entry. They omit the prefix's load section, so an entry that is rewritten
    /// with them is no longer reloaded in the background, nor served after it has expired.
    /// </summary>
    public static EntryAttributes Of(in EntryHeader entry, in EntryBuffer buffer) =>
        entry.PrefixLength > EntryPrefix.MinLength ? Of(entry).WithPrefix(buffer.Prefix) : Of(entry);

    /// <summary>Returns the attributes of a stored entry, apart from its content type and tags.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static EntryAttributes Of(in EntryHeader entry) => new()
    {
        ExpiresAt = entry.ExpiresAt,
        TimeToIdle = entry.TimeToIdle,
        Flags = entry.Flags,
        Type = entry.Type,
    };

    /// <summary>Returns the attributes that are stored in front of the value.</summary>
    public EntryPrefix ToPrefix() =>
        new() { Type = Type, ContentType = ContentTypeCodec.Encode(ContentType), Tags = Tags.Span };

    /// <summary>Returns <paramref name="options"/> with the attributes for which the store has fields.</summary>
    public WriteOptions AddTo(in WriteOptions options) => options with
    {
        Flags = Flags,
        ExpiresAt = ExpiresAt,
        TimeToIdle = TimeToIdle,
    };

    [MethodImpl(MethodImplOptions.NoInlining)]
    private EntryAttributes WithPrefix(in EntryPrefix prefix) =>
        this with { ContentType = ContentTypeCodec.Decode(prefix.ContentType), Tags = prefix.Tags.ToArray() };
}
