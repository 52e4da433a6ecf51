using System.Runtime.CompilerServices;
using System.Text;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon;

/// <summary>A cache key of 1 to 65,535 bytes. Strings convert implicitly and are encoded as UTF-8.</summary>
/// <remarks>
/// The constructor computes the key's hash and hash slot once, so keep the <see cref="CacheKey"/> of a key that you
/// read often. A key without bytes equals <c>default</c>. Only Redis clients can use it; <see cref="CacheGroup"/>
/// rejects it.
/// </remarks>
public readonly struct CacheKey : IEquatable<CacheKey>
{
    /// <summary>The maximum length of a key, in bytes.</summary>
    public const int MaxLength = EntryKey.MaxLength;

    /// <summary>
    /// The empty key of a Redis client, for a front end whose client has asked for exactly that key. It equals
    /// <c>default</c>, but <see cref="CacheGroup"/> accepts it, because its <see cref="IsUnset"/> is false.
    /// </summary>
    internal static readonly CacheKey Empty = new(new ReadOnlyMemory<byte>(new byte[1], 0, 0));

    private readonly ushort _slot;
    private readonly SlotSource _slotSource;

    /// <summary>
    /// Creates a key from <paramref name="bytes"/> without copying. Do not modify the bytes afterwards.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// <paramref name="bytes"/> is longer than <see cref="MaxLength"/>.
    /// </exception>
    public CacheKey(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length > MaxLength)
        {
            throw new ArgumentException(
                $"A key must have at most {MaxLength} bytes, but this key has {bytes.Length}.", nameof(bytes));
        }

        Bytes = bytes;
        Hash = new EntryKey(bytes.Span).Hash;
        _slot = (ushort)KeySlot.Of(bytes.Span, useHashTags: false);
    }

    /// <summary>Creates a key from the UTF-8 encoding of <paramref name="text"/>.</summary>
    /// <exception cref="ArgumentException">
    /// <paramref name="text"/> is empty, encodes to more than <see cref="MaxLength"/> bytes, or contains an unpaired
    /// surrogate.
    /// </exception>
    public CacheKey(string text)
        : this(StrictUtf8.GetBytes(text))
    {
        if (IsEmpty) throw new ArgumentException("A key must not be empty.", nameof(text));
    }

    internal CacheKey(ReadOnlyMemory<byte> bytes, ulong hash, int slot, SlotSource slotSource)
    {
        Bytes = bytes;
        Hash = hash;
        _slot = (ushort)slot;
        _slotSource = slotSource;
    }

    /// <summary>The bytes of the key.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>
    /// The key's hash, as used by stores, single-flight tables and near-cache tracking. It is valid only within this
    /// process.
    /// </summary>
    internal ulong Hash { get; }

    /// <summary>
    /// The key's hash slot, which determines the key's owner. A new key has the slot of its whole bytes; see
    /// <see cref="WithSlot"/>.
    /// </summary>
    internal int Slot => _slot;

    /// <summary>
    /// Whether this is the <c>default</c> value, which has no bytes. Requests for a whole group, such as a clear, use
    /// it in place of a key. In other requests it is the empty key of a Redis client.
    /// </summary>
    internal bool IsEmpty => Bytes.IsEmpty;

    /// <summary>Whether the key has no bytes and does not come from <see cref="Empty"/>, which is a mistake.</summary>
    internal bool IsUnset => IsEmpty && !Bytes.Equals(Empty.Bytes); // Compares the array's identity.

    /// <summary>The key in the form that the store accepts, reusing the precomputed hash.</summary>
    internal EntryKey StoreKey
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(Bytes.Span, Hash);
    }

    /// <summary>Converts a string to a key by encoding it as UTF-8.</summary>
    public static implicit operator CacheKey(string text) => new(text);

    /// <summary>Returns whether two keys consist of the same bytes.</summary>
    public static bool operator ==(CacheKey left, CacheKey right) => left.Equals(right);

    /// <summary>Returns whether two keys consist of different bytes.</summary>
    public static bool operator !=(CacheKey left, CacheKey right) => !left.Equals(right);

    /// <inheritdoc/>
    public bool Equals(CacheKey other) => Hash == other.Hash && Bytes.Span.SequenceEqual(other.Bytes.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is CacheKey other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Hash.GetHashCode();

    /// <summary>Decodes the key as UTF-8 for display. Invalid bytes become U+FFFD.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Bytes.Span);

    /// <summary>
    /// Returns this key with the <see cref="Slot"/> that it has in a group. Call it wherever a key enters a group: from
    /// a caller, from another member or from the store.
    /// </summary>
    internal CacheKey WithSlot(SlotMapping mapping) => new(Bytes, Hash, GetSlot(mapping), mapping.Source);

    /// <summary>Returns the <see cref="Slot"/> of <see cref="WithSlot"/>, without copying the key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal int GetSlot(SlotMapping mapping) =>
        mapping.Source == _slotSource && !mapping.HasOneSlot ? _slot : mapping.GetSlot(Bytes.Span);

    /// <summary>
    /// Returns this key with its own copy of the bytes and the same <see cref="Slot"/>. The copy does not retain the
    /// message that the key came from.
    /// </summary>
    internal CacheKey Copy() => new(Bytes.ToArray(), Hash, _slot, _slotSource);
}
