using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Store;

namespace Pinyon.AspNetCore.L1;

/// <summary>A key of an <see cref="L1Table{TKey}"/> as the bytes of its memory, and their hash.</summary>
/// <remarks>
/// Keys are equal if their bytes are. The type of a key is therefore a string, or a value without references and
/// padding whose bits determine its text, such as an integer. A null string equals the empty one. A value tuple
/// of such types has padding or references, so it is hashed and compared part by part, which needs
/// <see cref="TupleHash{TTuple}"/>.
/// </remarks>
/// <param name="bytes">The bytes of the key.</param>
/// <param name="hash">The hash of the key.</param>
[method: MethodImpl(MethodImplOptions.AggressiveInlining)]
internal readonly ref struct L1Key(ReadOnlySpan<byte> bytes, uint hash)
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public L1Key(ReadOnlySpan<byte> bytes)
        : this(bytes, (uint)KeyHash.ComputeInline(bytes))
    {
    }

    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>The hash of all bytes, with this process's secret seed. It is never 0.</summary>
    public uint Hash { get; } = hash | 1;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static L1Key Of<TKey>(in TKey key) => typeof(TKey).IsValueType && default(TKey) is ITuple
        ? new(GetBytes(in key), TupleHash<TKey>.Compute!(key))
        : new(GetBytes(in key));

    /// <summary>Returns whether this key equals another one, which must have the same type.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Matches<TKey>(in TKey other) => typeof(TKey).IsValueType && default(TKey) is ITuple
        ? EqualityComparer<TKey>.Default.Equals(Unsafe.As<byte, TKey>(ref MemoryMarshal.GetReference(Bytes)), other)
        : Bytes.SequenceEqual(GetBytes(in other));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ReadOnlySpan<byte> GetBytes<TKey>(in TKey key) => typeof(TKey).IsValueType
        ? MemoryMarshal.CreateReadOnlySpan(in Unsafe.As<TKey, byte>(ref Unsafe.AsRef(in key)), Unsafe.SizeOf<TKey>())
        : MemoryMarshal.AsBytes(Unsafe.As<string>(key).AsSpan());
}
