using System.Collections.Immutable;
using Pinyon.FrontEnds;

namespace Pinyon.Messages;

/// <summary>An entry with its key and all metadata, in a <see cref="PeerScanPage"/>.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The value, or empty if it is longer than <see cref="PeerResult.MaxInlineValueLength"/>.</param>
/// <param name="Length">The length of the value, in bytes.</param>
/// <param name="Version">The entry's version.</param>
/// <param name="Flags">The entry's flags.</param>
/// <param name="TimeToLive">The remaining time to live in milliseconds, or zero if the entry has none.</param>
/// <param name="TimeToIdle">How many milliseconds the entry lives after each access, or zero for no limit.</param>
/// <param name="ContentType">The entry's content type, or null.</param>
/// <param name="Tags">The entry's tags. The default value means no tags.</param>
internal readonly record struct PeerScanEntry(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    int Length,
    ulong Version,
    uint Flags,
    long TimeToLive,
    long TimeToIdle,
    string? ContentType,
    ImmutableArray<ReadOnlyMemory<byte>> Tags)
{
    /// <summary>The approximate memory in bytes that an entry needs for its fields and its array headers.</summary>
    public const int OverheadBytes = 128;

    /// <summary>The approximate memory in bytes that a tag needs in addition to its characters.</summary>
    private const int TagOverheadBytes = 40;

    public EntryType Type { get; init; }

    /// <summary>The number of bytes that the entry counts against <see cref="EntryScanPage.MaxBytes"/>.</summary>
    public int Bytes => OverheadBytes + Key.Length + Value.Length + (ContentType?.Length ?? 0)
        + (Tags.IsDefault ? 0 : Tags.Sum(static tag => TagOverheadBytes + tag.Length));
}
