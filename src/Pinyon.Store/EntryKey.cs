using System.Diagnostics;

namespace Pinyon.Store;

/// <summary>A key together with its hash, so that the hash is computed only once per operation.</summary>
internal readonly ref struct EntryKey
{
    /// <summary>The maximum length of a key, in bytes.</summary>
    public const int MaxLength = 65_535;

    /// <summary>Creates a key and computes its hash. The bytes are not copied.</summary>
    /// <param name="bytes">The key, at most <see cref="MaxLength"/> bytes long.</param>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The key is longer than <see cref="MaxLength"/>.
    /// </exception>
    public EntryKey(ReadOnlySpan<byte> bytes)
        : this(bytes, KeyHash.Compute(bytes))
    {
    }

    /// <summary>Creates a key from its bytes and a previously computed hash. The bytes are not copied.</summary>
    /// <remarks>
    /// Intended for layers that hash a key once and keep the hash with a copy of the bytes. The store does not verify
    /// the hash. With a wrong hash, the store loses entries and cannot evict them correctly.
    /// </remarks>
    /// <param name="bytes">The key, at most <see cref="MaxLength"/> bytes long.</param>
    /// <param name="hash">The value that <see cref="Hash"/> returned for the same bytes in this process.</param>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The key is longer than <see cref="MaxLength"/>.
    /// </exception>
    public EntryKey(ReadOnlySpan<byte> bytes, ulong hash)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes.Length, MaxLength, nameof(bytes));
        Debug.Assert(hash == KeyHash.Compute(bytes), "The hash is of different bytes or from another process.");
        Bytes = bytes;
        Hash = hash;
    }

    /// <summary>The key's bytes.</summary>
    public ReadOnlySpan<byte> Bytes { get; }

    /// <summary>
    /// The 64-bit hash of the key. The hash is valid only within this process, because its seed is chosen randomly at
    /// each start.
    /// </summary>
    public ulong Hash { get; }
}
