using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;
using Pinyon.Store.Entries;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Gives an eviction policy access to a shard's entries: two queue links and four header bits that the policy owns,
/// plus the entry's charge and key hash.
/// </summary>
/// <remarks>
/// An entry is identified by a reference: its offset from the shard's base address in units of four bytes. The
/// reference 0 means "no entry". The accessor works on any native memory whose entries start with the fixed fields of
/// <see cref="EntryLayout"/>.
/// </remarks>
/// <param name="origin">The base address from which entry references are offsets.</param>
/// <param name="properties">
/// Computes the charge and key hash, which are not stored at a fixed offset in the entry.
/// </param>
internal readonly unsafe struct PolicyEntryAccessor(byte* origin, IEntryPropertySource properties)
{
    /// <summary>The exclusive upper bound of the values that fit in an entry's four policy bits.</summary>
    public const int BitsLimit = 1 << (32 - EntryLayout.PolicyShift);

    private const int CacheLineBytes = 64;
    private const uint NonPolicyMask = (1u << EntryLayout.PolicyShift) - 1;

    private readonly byte* _origin = origin;
    private readonly IEntryPropertySource _properties = properties;

    /// <summary>
    /// Returns a reference to the entry's link toward the front of its queue. The link is uninitialized in a new entry.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref uint Previous(uint entry) => ref GetField(entry, EntryLayout.PreviousOffset);

    /// <summary>
    /// Returns a reference to the entry's link toward the back of its queue. The link is uninitialized in a new entry.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref uint Next(uint entry) => ref GetField(entry, EntryLayout.NextOffset);

    /// <summary>
    /// Returns the header bits that the eviction policy owns, from 0 to <see cref="BitsLimit"/> − 1. The bits are 0 in
    /// a new entry.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int GetBits(uint entry) => (int)(GetField(entry, EntryLayout.HeaderOffset) >> EntryLayout.PolicyShift);

    // Sets the eviction policy's bits in the entry's header. The header is written with a single 32-bit store, so that
    // concurrent lock-free readers always see its other fields intact.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void SetBits(uint entry, int bits)
    {
        ref uint header = ref GetField(entry, EntryLayout.HeaderOffset);
        header = (header & NonPolicyMask) | ((uint)bits << EntryLayout.PolicyShift);
    }

    /// <summary>
    /// Prefetches the first two cache lines of an entry that will be accessed soon. Does nothing if
    /// <paramref name="entry"/> is 0.
    /// </summary>
    public void Prefetch(uint entry)
    {
        if (entry == 0 || !Sse.IsSupported) return;
        byte* start = _origin + ((nuint)entry << EntryLayout.UnitBits);
        Sse.Prefetch0(start);
        Sse.Prefetch0(start + CacheLineBytes);
    }

    public int GetCharge(uint entry) => _properties.GetCharge(entry);

    public ulong ComputeHash(uint entry) => _properties.ComputeHash(entry);

    public long GetExpirationTime(uint entry) => _properties.GetExpirationTime(entry);

    public ReadOnlySpan<byte> GetKeyStart(uint entry) => _properties.GetKeyStart(entry);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref uint GetField(uint entry, int offset) =>
        ref *(uint*)(_origin + ((nuint)entry << EntryLayout.UnitBits) + offset);
}

/// <summary>
/// Provides an eviction policy with the properties that are not stored at a fixed offset in an entry. Implemented by
/// the shard and by test fixtures.
/// </summary>
internal interface IEntryPropertySource
{
    /// <summary>
    /// Returns the entry's charge against the eviction policy's capacity: its size in bytes, or 1 if the capacity is a
    /// number of entries.
    /// </summary>
    int GetCharge(uint entry);

    /// <summary>Recomputes the hash of the entry's key. This is expensive, so call it only when evicting.</summary>
    ulong ComputeHash(uint entry);

    /// <summary>Returns when the entry expires, in milliseconds, or <see cref="long.MaxValue"/> for never.</summary>
    long GetExpirationTime(uint entry);

    /// <summary>Returns the entry's key, or only its first part if the key spans several blocks.</summary>
    ReadOnlySpan<byte> GetKeyStart(uint entry);
}
