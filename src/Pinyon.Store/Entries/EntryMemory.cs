using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Entries;

/// <summary>
/// Reads and writes the fields of entries in one shard's native memory, as defined by <see cref="EntryLayout"/>.
/// </summary>
/// <remarks>
/// A lock-free reader may examine a block that has been freed and reused, and therefore see invalid references and
/// lengths. Only members that are documented as safe tolerate such data.
/// </remarks>
/// <param name="memory">The shard's address range. Entry references are offsets from its start.</param>
/// <param name="classes">The block sizes, which determine how large payloads are split into segments.</param>
internal sealed unsafe class EntryMemory(VirtualMemoryRange memory, SizeClasses classes)
{
    private readonly byte* _origin = memory.Start;
    private readonly uint _referenceLimit =
        (uint)Math.Min((memory.Length - PageRegion.GuardBytes) >> EntryLayout.UnitBits, uint.MaxValue);

    public byte* Origin => _origin;

    public SizeClasses Classes => classes;

    /// <summary>
    /// The address range that contains the entries. Holding this reference keeps the range mapped for the lifetime of
    /// this object.
    /// </summary>
    public VirtualMemoryRange Memory => memory;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte* GetAddress(uint reference) => _origin + ((nuint)reference << EntryLayout.UnitBits);

    /// <summary>Returns whether a reference, and <see cref="PageRegion.GuardBytes"/> after it, can be read.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsInRange(uint reference) => OperatingSystem.IsWindows()
        ? ((long)reference << EntryLayout.UnitBits) + PageRegion.GuardBytes < memory.CommittedLength
        : reference < _referenceLimit;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public uint Header(uint entry) => *(uint*)GetAddress(entry);

    public ref ulong Version(uint entry) => ref Unsafe.AsRef<ulong>(GetAddress(entry) + EntryLayout.VersionOffset);

    /// <summary>
    /// Returns a reference to the entry's expiration time, in milliseconds. The entry must have a timer section.
    /// </summary>
    public ref long ExpirationTime(uint entry) => ref Unsafe.AsRef<long>(GetSection(entry, EntryLayout.TimerSection));

    /// <summary>
    /// Returns a reference to the link to the next entry in the same timer wheel bucket. The entry must have a timer
    /// section.
    /// </summary>
    public ref uint NextInBucket(uint entry) => ref *(uint*)(GetSection(entry, EntryLayout.TimerSection) + 8);

    public ref uint PreviousInBucket(uint entry) => ref *(uint*)(GetSection(entry, EntryLayout.TimerSection) + 12);

    /// <summary>
    /// Returns a reference to the link to the entry's first segment, which is 0 if there are no segments. The entry
    /// must have an extended section.
    /// </summary>
    public ref uint FirstSegment(uint entry) =>
        ref *(uint*)(GetSection(entry, EntryLayout.ExtendedSection) + EntryLayout.FirstSegmentOffset);

    public ref uint NextSegment(uint segment) => ref *(uint*)GetAddress(segment);

    public ref uint PreviousSegment(uint segment) =>
        ref *(uint*)(GetAddress(segment) + EntryLayout.PreviousSegmentOffset);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int GetState(uint header) => (int)(header >> EntryLayout.StateShift) & EntryLayout.StateMask;

    /// <summary>Returns whether the entry is a tombstone, the record of a removed key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsTombstone(uint entry) => (GetState(Header(entry)) & EntryLayout.TombstoneBit) != 0;

    /// <summary>
    /// Reads the entry's key length, value length and state bits. If the block was reused concurrently, the result is
    /// arbitrary and may have negative lengths.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public EntryShape ReadShape(uint entry)
    {
        uint header = Header(entry);
        int state = GetState(header);
        if ((state & EntryLayout.ExtendedSection) == 0)
        {
            return new(
                (int)(header >> EntryLayout.KeyLengthShift) & EntryLayout.MaxCompactKeyLength,
                (int)header & EntryLayout.MaxCompactValueLength,
                state);
        }

        byte* section = GetAddress(entry) + EntryLayout.SectionsOffset;
        int keyLength = *(ushort*)(section + EntryLayout.ExtendedKeyLengthOffset);
        return new(keyLength, *(int*)section, state, (int)header & EntryLayout.MaxSpareBytes);
    }

    /// <summary>Reads the entry's metadata: value length, version, flags and expiration.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public EntryInfo ReadInfo(uint entry, EntryShape shape)
    {
        ulong version = Unsafe.ReadUnaligned<ulong>(GetAddress(entry) + EntryLayout.VersionOffset);
        return (shape.State & ~EntryLayout.ExtendedSection) == 0
            ? new EntryInfo(shape.ValueLength, version, 0, 0, 0)
            : ReadFullInfo(entry, shape, version);
    }

    /// <summary>
    /// Returns the entry's expiration time in milliseconds, or <see cref="long.MaxValue"/> if the entry does not
    /// expire.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long GetExpirationOrNever(uint entry) =>
        (GetState(Header(entry)) & EntryLayout.TimerSection) == 0 ? long.MaxValue : ExpirationTime(entry);

    /// <summary>
    /// Returns whether the entry's key equals <paramref name="key"/>. Safe to call with an invalid reference, in which
    /// case the result may be wrong.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool HasKey(uint entry, scoped ReadOnlySpan<byte> key)
    {
        if (entry == 0 || !IsInRange(entry)) return false;
        byte* start = GetAddress(entry);
        if (Sse.IsSupported)
        {
            // Prefetch the following cache lines, because the caller will probably read the value next.
            Sse.Prefetch0(start + 64);
            Sse.Prefetch0(start + 128);
        }

        uint header = *(uint*)start;
        int state = GetState(header);
        if ((state & EntryLayout.ExtendedSection) != 0) return HasExtendedKey(entry, key);
        int length = (int)(header >> EntryLayout.KeyLengthShift) & EntryLayout.MaxCompactKeyLength;
        return length == key.Length
            && AreEqual(
                start + Unsafe.Add(ref MemoryMarshal.GetReference(EntryLayout.PayloadOffsets), state),
                ref MemoryMarshal.GetReference(key),
                length);
    }

    // Compares two keys of equal length. Most keys have 16 to 32 bytes, and are compared inline as two 16-byte vectors
    // that may overlap.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool AreEqual(byte* left, ref byte right, int length)
    {
        if ((uint)(length - 16) > 16) return AreEqualAnyLength(left, ref right, length);
        Vector128<byte> first = Vector128.Load(left) ^ Vector128.LoadUnsafe(ref right);
        int tail = length - 16;
        Vector128<byte> last = Vector128.Load(left + tail) ^ Vector128.LoadUnsafe(ref right, (nuint)tail);
        return (first | last) == Vector128<byte>.Zero;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static bool AreEqualAnyLength(byte* left, ref byte right, int length) =>
        new ReadOnlySpan<byte>(left, length).SequenceEqual(MemoryMarshal.CreateReadOnlySpan(ref right, length));

    /// <summary>
    /// Copies the first bytes of the entry's value until <paramref name="target"/> is full. The entry must not have an
    /// extended section.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CopyCompactValue(uint entry, EntryShape shape, Span<byte> target) =>
        new ReadOnlySpan<byte>(GetAddress(entry) + shape.PayloadOffset + shape.KeyLength, target.Length).CopyTo(target);

    /// <summary>
    /// Copies the first bytes of the entry's value until <paramref name="target"/> is full, following segments if
    /// necessary.
    /// </summary>
    /// <returns>False if the data ended early, which means that the block was reused concurrently.</returns>
    public bool TryCopyValue(uint entry, in EntryShape shape, Span<byte> target)
    {
        if (target.IsEmpty) return true;
        if (!shape.Has(EntryLayout.ExtendedSection))
        {
            CopyCompactValue(entry, shape, target);
            return true;
        }

        var payload = new PayloadReader(this, entry, in shape);
        payload.Skip(shape.KeyLength);
        return payload.TryCopyTo(target);
    }

    /// <summary>Recomputes the hash of the entry's key from the stored key bytes.</summary>
    public ulong ComputeHash(uint entry)
    {
        EntryShape shape = ReadShape(entry);
        var payload = new PayloadReader(this, entry, in shape);
        ReadOnlySpan<byte> key = payload.ReadNext(shape.KeyLength);
        return key.Length == shape.KeyLength ? KeyHash.Compute(key) : ComputeSegmentedKeyHash(entry, in shape);
    }

    /// <summary>
    /// Writes the entry's header, version and optional sections. Does not write the eviction policy's links, the timer
    /// wheel's links or the payload.
    /// </summary>
    public void WriteHeader(uint entry, in EntryShape shape, scoped in WriteOptions options, long expirationTime)
    {
        byte* start = GetAddress(entry);
        bool isExtended = shape.Has(EntryLayout.ExtendedSection);
        int compactLengths = (shape.KeyLength << EntryLayout.KeyLengthShift) | shape.ValueLength;
        uint policy = Header(entry) >> EntryLayout.PolicyShift;
        *(uint*)start = (policy << EntryLayout.PolicyShift)
            | ((uint)shape.State << EntryLayout.StateShift)
            | (uint)(isExtended ? shape.SpareBytes : compactLengths);
        Unsafe.WriteUnaligned(start + EntryLayout.VersionOffset, options.Version);
        if (isExtended)
        {
            *(int*)(start + EntryLayout.SectionsOffset) = shape.ValueLength;
            *(uint*)(start + EntryLayout.SectionsOffset + EntryLayout.ExtendedKeyLengthOffset) = (uint)shape.KeyLength;
        }

        if (shape.Has(EntryLayout.TimerSection))
        {
            Unsafe.WriteUnaligned(GetSection(entry, EntryLayout.TimerSection), expirationTime);
        }

        if (shape.Has(EntryLayout.IdleSection)) WriteIdle(entry, options.ExpiresAt, options.TimeToIdle);
        if (shape.Has(EntryLayout.FlagsSection)) *(uint*)GetSection(entry, EntryLayout.FlagsSection) = options.Flags;
    }

    private void WriteIdle(uint entry, long expiresAt, long idle)
    {
        byte* section = GetSection(entry, EntryLayout.IdleSection);
        Unsafe.WriteUnaligned(section, expiresAt);
        Unsafe.WriteUnaligned(section + 8, idle);
    }

    // Hashes a key that spans several memory segments by copying its at most 64 KB to the stack. The index calls this
    // method in the middle of a change, where renting an array could fail.
    private ulong ComputeSegmentedKeyHash(uint entry, in EntryShape shape)
    {
        Span<byte> key = stackalloc byte[shape.KeyLength];
        _ = new PayloadReader(this, entry, in shape).TryCopyTo(key);
        return KeyHash.Compute(key);
    }

    /// <summary>Copies the eviction policy's queue links and header bits from one entry to another.</summary>
    public void CopyPolicyState(uint from, uint to)
    {
        const uint NonPolicyMask = (1u << EntryLayout.PolicyShift) - 1;
        uint* target = (uint*)GetAddress(to);
        *target = (*target & NonPolicyMask) | (Header(from) & ~NonPolicyMask);
        *(uint*)(GetAddress(to) + EntryLayout.PreviousOffset) = *(uint*)(GetAddress(from) + EntryLayout.PreviousOffset);
        *(uint*)(GetAddress(to) + EntryLayout.NextOffset) = *(uint*)(GetAddress(from) + EntryLayout.NextOffset);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private EntryInfo ReadFullInfo(uint entry, EntryShape shape, ulong version)
    {
        uint flags = shape.Has(EntryLayout.FlagsSection) ? *(uint*)GetSection(entry, EntryLayout.FlagsSection) : 0;
        long expiresAt = 0;
        long timeToIdle = 0;
        if (shape.Has(EntryLayout.IdleSection))
        {
            byte* idle = GetSection(entry, EntryLayout.IdleSection);
            expiresAt = Unsafe.ReadUnaligned<long>(idle);
            timeToIdle = Unsafe.ReadUnaligned<long>(idle + 8);
        }
        else if (shape.Has(EntryLayout.TimerSection))
        {
            expiresAt = Unsafe.ReadUnaligned<long>(GetSection(entry, EntryLayout.TimerSection));
        }

        bool mark = shape.Has(EntryLayout.MarkedBit);
        bool isTombstone = shape.Has(EntryLayout.TombstoneBit);
        return new(shape.ValueLength, version, flags, expiresAt, timeToIdle)
        {
            IsMarked = mark,
            IsTombstone = isTombstone,
        };
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool HasExtendedKey(uint entry, scoped ReadOnlySpan<byte> key)
    {
        EntryShape shape = ReadShape(entry);
        if (shape.KeyLength != key.Length) return false;
        return new PayloadReader(this, entry, in shape).CompareWith(key) == 0;
    }

    private byte* GetSection(uint entry, int section) =>
        GetAddress(entry) + EntryLayout.GetSectionOffset(GetState(Header(entry)), section);
}
