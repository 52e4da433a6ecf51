using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// Defines the binary layout of an entry in native memory: field offsets, header bits and optional sections.
/// </summary>
internal static class EntryLayout
{
    // An entry has a fixed part of 20 bytes, up to four optional sections (dotted), the key and the value:
    //
    //    0          4                12         16         20
    //   ┌──────────┬────────────────┬──────────┬──────────┬┄┄┄┄┄┄┄┄┄┄┬┄┄┄┄┄┄┄┬┄┄┄┄┄┄┄┬┄┄┄┄┄┄┄┬─────┬───────┐
    //   │ header   │ version        │ previous │ next     │ extended │ timer │ idle  │ flags │ key │ value │
    //   └──────────┴────────────────┴──────────┴──────────┴┄┄┄┄┄┄┄┄┄┄┴┄┄┄┄┄┄┄┴┄┄┄┄┄┄┄┴┄┄┄┄┄┄┄┴─────┴───────┘
    //        4             8             4          4          12        16      16       4
    //
    // The header's bit fields, starting at the lowest bit:
    //
    //     14 value length · 8 key length · 1 extended · 1 timer · 1 idle · 1 flags · 1 marked · 1 tombstone ·
    //     4 reserved for the eviction policy
    //
    // The six single bits are the entry's state. "marked" is the caller-defined bit. "tombstone" identifies the record
    // of a removal, which readers treat as absent. An optional section is present only if its state bit is set:
    //
    //     extended  u32 value length, u16 key length, u16 0, u32 first segment. Used if the key or value length does
    //               not fit in the header, or the entry continues in segments. The header's two lengths then form the
    //               number of spare bytes after the value, into which the value can grow.
    //     timer     i64 expiration time, u32 next and u32 previous entry in wheel bucket. Used if the entry expires.
    //     idle      i64 end of the time to live (0 = never), i64 time to idle. Used if the entry has a time to idle.
    //     flags     u32 caller-defined flags. Omitted if the flags are 0.
    //
    // An entry with a value above 64 KB always has the timer and idle sections (EntryShape.MaxRewrittenValueLength).
    //
    // The overhead of an entry without optional sections is 20 bytes, plus up to 3 bytes of padding in its block, plus
    // its share of the index. Fields are aligned to 4 bytes only, so a 64-bit field may span two cache lines and be
    // read torn. A lock-free reader therefore trusts a field only after it has validated the shard's sequence lock.
    //
    // The key and the value form one byte sequence, the payload. A payload that does not fit in the largest block
    // continues in a doubly linked chain of segments:
    //
    //     entry [ … first segment │ first bytes ]  →  segment [ u32 next │ u32 previous │ more bytes ]  →  segment → …
    //
    // A segment's "previous" field refers to the entry or segment that points to it, so that compaction can move
    // either.

    /// <summary>
    /// The byte offset of an entry's 32-bit header. The header's top four bits are reserved for the eviction policy.
    /// </summary>
    public const int HeaderOffset = 0;

    /// <summary>The byte offset of an entry's 64-bit version, which is aligned to four bytes only.</summary>
    public const int VersionOffset = 4;

    /// <summary>The byte offset of the 32-bit link to the previous entry in the eviction policy's queue.</summary>
    public const int PreviousOffset = 12;

    /// <summary>The byte offset of the 32-bit link to the next entry in the eviction policy's queue.</summary>
    public const int NextOffset = 16;

    /// <summary>
    /// The byte offset at which an entry's optional sections start. The key and the value follow those sections.
    /// </summary>
    public const int SectionsOffset = 20;

    /// <summary>
    /// The shift that converts a 32-bit entry reference to a byte offset. References count in units of four bytes.
    /// </summary>
    public const int UnitBits = PageRegion.UnitBits;

    /// <summary>The maximum length of a value in any store, in bytes.</summary>
    public const int MaxValueLength = 512 << 20;

    /// <summary>The length, in bytes, above which a value is oversized.</summary>
    public const int MaxOrdinaryValueLength = 64 << 20;

    /// <summary>The position of the lowest of the eviction policy's bits in the entry header.</summary>
    public const int PolicyShift = 28;

    public const int KeyLengthShift = 14;
    public const int MaxCompactValueLength = (1 << KeyLengthShift) - 1;
    public const int MaxCompactKeyLength = 255;

    public const int StateShift = 22;
    public const int MaxSpareBytes = (1 << StateShift) - 1;
    public const int ExtendedSection = 1;
    public const int TimerSection = 2;
    public const int IdleSection = 4;
    public const int FlagsSection = 8;
    public const int MarkedBit = 16;
    public const int TombstoneBit = 32;
    public const int StateMask = 63;

    public const int ExtendedBytes = 12;
    public const int TimerBytes = 16;
    public const int IdleBytes = 16;
    public const int FlagsBytes = 4;

    /// <summary>The byte offset of the key length within an entry's extended section.</summary>
    public const int ExtendedKeyLengthOffset = 4;
    public const int FirstSegmentOffset = 8;

    /// <summary>
    /// The size in bytes of a segment's header, which holds the links to the next and previous segments and precedes
    /// the data.
    /// </summary>
    public const int SegmentHeaderBytes = 8;
    public const int PreviousSegmentOffset = 4;

    /// <summary>
    /// A lookup table from an entry's state bits to the byte offset of its payload (key and value). The marked and
    /// tombstone bits do not affect the offset.
    /// </summary>
    public static ReadOnlySpan<byte> PayloadOffsets =>
    [
        20, 32, 36, 48, 36, 48, 52, 64, 24, 36, 40, 52, 40, 52, 56, 68,
        20, 32, 36, 48, 36, 48, 52, 64, 24, 36, 40, 52, 40, 52, 56, 68,
        20, 32, 36, 48, 36, 48, 52, 64, 24, 36, 40, 52, 40, 52, 56, 68,
        20, 32, 36, 48, 36, 48, 52, 64, 24, 36, 40, 52, 40, 52, 56, 68,
    ];

    /// <summary>
    /// Returns the byte offset of an optional section within an entry. Sections are stored in the order of their state
    /// bits.
    /// </summary>
    public static int GetSectionOffset(int state, int section) => PayloadOffsets[state & (section - 1)];
}
