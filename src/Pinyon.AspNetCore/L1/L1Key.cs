using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Store;

namespace Pinyon.AspNetCore.L1;

/// <summary>A key of an <see cref="L1Table{TKey}"/> as the bytes of its memory, and their hash.</summary>
/// <remarks>
/// Keys are equal if their bytes are. The type of a key is therefore a string, or a value without references and
/// padding whose bits determine its text, such as an integer. A null string equals the empty one.
/// </remarks>
/// <param name="bytes">The bytes of the key.</param>
[method: MethodImpl(MethodImplOptions.AggressiveInlining)]
internal readonly ref struct L1Key(ReadOnlySpan<byte> bytes)
{
    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>The hash of all bytes, with this process's secret seed. It is never 0.</summary>
    public uint Hash { get; } = (uint)KeyHash.ComputeInline(bytes) | 1;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static L1Key Of<TKey>(in TKey key) => new(GetBytes(in key));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> GetBytes<TKey>(in TKey key) => typeof(TKey).IsValueType
        ? MemoryMarshal.CreateReadOnlySpan(in Unsafe.As<TKey, byte>(ref Unsafe.AsRef(in key)), Unsafe.SizeOf<TKey>())
        : MemoryMarshal.AsBytes(Unsafe.As<string>(key).AsSpan());
}
