using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Receives the bytes of one entry from a store: always its <see cref="EntryPrefix"/>, and its value if that fits.
/// </summary>
internal ref struct EntryBuffer : IEntrySink
{
    private readonly IBufferWriter<byte>? _writer;
    private readonly Span<byte> _scratch;
    private readonly int _maxLength;
    private Span<byte> _stored;
    private EntryInfo _info;
    private int _valueOffset;

    /// <summary>Creates a buffer that receives a value either whole or not at all.</summary>
    /// <param name="maxLength">The length of the longest value to copy.</param>
    /// <param name="writer">Supplies the memory instead of a new array. See <see cref="AdvanceWriter"/>.</param>
    public EntryBuffer(int maxLength, IBufferWriter<byte>? writer = null)
    {
        // Only a collection can be longer than the longest string, and no reader copies such a collection at once.
        _maxLength = Math.Min(maxLength, StoreOptions.MaxValueBytesLimit);
        _writer = writer;
    }

    /// <summary>Creates a buffer that receives as much of an entry as fits.</summary>
    /// <param name="scratch">At least <see cref="EntryPrefix.MaxLength"/> bytes.</param>
    public EntryBuffer(Span<byte> scratch) => _scratch = scratch;

    /// <summary>Supplies <see cref="Array"/>, which is otherwise a new one.</summary>
    public ValueBuffer? Pooled { private get; init; }

    public static bool AllowsTruncation => true;

    /// <summary>The number of stored bytes that precede the prefix. Only a near cache has such bytes.</summary>
    public int PrefixOffset { get; set; }

    /// <summary>The array with the <see cref="Stored"/> bytes, unless a writer or a span has supplied memory.</summary>
    public byte[]? Array { get; private set; }

    public readonly EntryInfo Info => _info;

    /// <summary>The bytes that have been received.</summary>
    public readonly ReadOnlySpan<byte> Stored => _stored;

    public readonly EntryPrefix Prefix =>
        _valueOffset > PrefixOffset ? EntryPrefix.Read(_stored[PrefixOffset..]) : default;

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public readonly string? ContentType => _info.IsMarked ? ContentTypeCodec.Decode(Prefix.ContentType) : null;

    /// <summary>Whether the value exceeds the maximum length.</summary>
    public readonly bool IsTooLarge => _info.Length - _valueOffset > _maxLength;

    /// <summary>The value within <see cref="Array"/>, or empty if the value is too large.</summary>
    public readonly ReadOnlyMemory<byte> Value =>
        IsTooLarge ? default : new ReadOnlyMemory<byte>(Array, _valueOffset, _stored.Length - _valueOffset);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Reserve(scoped in EntryInfo info)
    {
        if (!_scratch.IsEmpty) return _stored = _scratch[..(int)Math.Min(info.Length, _scratch.Length)];

        int maxValueOffset = PrefixOffset + (info.IsMarked ? EntryPrefix.MaxLength : 0);
        int length = info.Length - maxValueOffset <= _maxLength ? (int)info.Length : maxValueOffset;
        if (_writer is not null) return _stored = _writer.GetSpan(length)[..length];
        Array = length == 0 ? [] : Pooled?.Rent(length) ?? ByteArrays.Allocate(length);
        return _stored = new Span<byte>(Array, 0, length);
    }

    public void Commit(scoped in EntryInfo info) => _info = info;

    /// <summary>Receives the prefix of a pinned entry, as a read from the store would.</summary>
    public void CopyFrom(EntryPin pin)
    {
        _info = pin.Info;
        Span<byte> prefix = Reserve(pin.Info);
        pin.Bytes.Slice(0, prefix.Length).CopyTo(prefix);
    }

    /// <summary>
    /// Describes the received entry at the time <paramref name="now"/>, regardless of invalidations. Call this method
    /// before using the prefix or the value.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Decode(long now, out EntryHeader header)
    {
        header = default;
        header.State = EntryState.Found;
        header.Flags = _info.Flags;
        header.Version = _info.Version;
        header.ReadAt = now;
        header.ExpiresAt = _info.ExpiresAt;
        header.RemoveAt = _info.ExpiresAt;
        header.TimeToIdle = _info.TimeToIdle;
        if (_info.IsMarked) DecodePrefix(ref header);
        _valueOffset = PrefixOffset + header.PrefixLength;
        header.Length = (int)_info.Length - _valueOffset;
    }

    /// <summary>Appends the value to the writer that has supplied the memory, by moving it over the prefix.</summary>
    public readonly void AdvanceWriter()
    {
        if (_valueOffset > 0) _stored[_valueOffset..].CopyTo(_stored);
        _writer!.Advance(_stored.Length - _valueOffset);
    }

    private readonly void DecodePrefix(ref EntryHeader header)
    {
        var prefix = EntryPrefix.Read(_stored[PrefixOffset..]);
        header.PrefixLength = prefix.Length;
        header.Type = prefix.Type;
        header.IsProvisional = prefix.IsProvisional;
        header.OriginStamp = prefix.OriginStamp;
        header.ETagVersion = prefix.ETagVersion;
        if (prefix.IsNegative) header.State = EntryState.NegativeHit;
        if (prefix.RefreshAt == 0) return;

        header.RefreshAt = prefix.RefreshAt;
        header.ExpiresAt = prefix.ExpiresAt;
        if (!header.IsRefreshDue || prefix.ExpiresAt == 0 || header.ReadAt < prefix.ExpiresAt) return;

        header.State = EntryState.Stale;
        header.IsPurged = prefix.IsPurged;
        long expiredFor = header.ReadAt - prefix.ExpiresAt;
        uint seconds = (uint)(1 + (expiredFor / TimeSpan.MillisecondsPerSecond));
        if (expiredFor < prefix.StaleWhileRevalidate)
        {
            header.CacheStatus = new(CacheStatusKind.StaleWhileRevalidate, seconds);
        }
        else if (expiredFor < prefix.GetStaleIfError(header.RemoveAt))
        {
            header.CacheStatus = new(CacheStatusKind.Stale, seconds);
        }
    }
}
