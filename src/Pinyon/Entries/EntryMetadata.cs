using System.Runtime.InteropServices;
using Pinyon.FrontEnds;
using Pinyon.Store;

namespace Pinyon.Entries;

/// <summary>
/// The expiration times and tags of a stored entry, which an update must preserve. Times are in monotonic milliseconds.
/// </summary>
/// <param name="ExpiresAt">The time at which the time to live ends, or 0 if the entry does not expire.</param>
/// <param name="RemoveAt">
/// The time at which the store removes the entry, after any stale-if-error period, or 0 for never.
/// </param>
/// <param name="TimeToIdle">The time to idle, or 0 for no idle limit.</param>
/// <param name="RefreshAt">The time at which the entry is due to be reloaded, or 0 for never.</param>
/// <param name="Tags">The tags in <see cref="TagList"/> format, or empty if the entry has no tags.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryMetadata(
    long ExpiresAt, long RemoveAt, long TimeToIdle, long RefreshAt = 0, ReadOnlyMemory<byte> Tags = default)
{
    /// <summary>The length of the value in bytes, excluding the prefix.</summary>
    public long Length { get; init; }

    /// <summary>The length of the prefix in bytes, which is the offset of the value in the stored bytes.</summary>
    public int PrefixLength { get; init; }

    /// <inheritdoc cref="EntryPrefix.Validator"/>
    public ReadOnlyMemory<byte> Validator { get; init; }

    /// <inheritdoc cref="EntryPrefix.IsProvisional"/>
    public bool IsProvisional { get; init; }

    /// <summary>Whether the prefix has a refresh time or a provisional mark, which a caller's write changes.</summary>
    public bool HasLoaderState => RefreshAt != 0 || IsProvisional;

    /// <summary>Extracts an entry's metadata from the store's fields and the entry's prefix.</summary>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="stored">The entry's stored bytes. They must include the whole prefix if the entry has one.</param>
    public static EntryMetadata From(in EntryInfo info, byte[] stored)
    {
        if (!info.IsMarked) return new(info.ExpiresAt, info.ExpiresAt, info.TimeToIdle) { Length = info.Length };

        var prefix = EntryPrefix.Read(stored);
        int tagBytes = prefix.Tags.Length;
        return new(
            prefix.RefreshAt == 0 ? info.ExpiresAt : prefix.ExpiresAt,
            info.ExpiresAt,
            info.TimeToIdle,
            prefix.RefreshAt,
            stored.AsMemory(prefix.Length - tagBytes, tagBytes))
        {
            Length = info.Length - prefix.Length,
            PrefixLength = prefix.Length,
            IsProvisional = prefix.IsProvisional,
            Validator = prefix.Validator.ToArray(),
        };
    }
}
