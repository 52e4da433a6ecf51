using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Store.Buffers;

/// <summary>Allocates and pools the byte arrays whose length depends on a value or a message.</summary>
/// <remarks>
/// Under a heap limit, a large or pinned array can be refused while half of the heap is free, because the collector
/// keeps unused memory committed for small objects. Only an aggressive collection returns all of that memory at once,
/// so a failed allocation is repeated after one.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This class replaces the banned methods.")]
internal static class ByteArrays
{
    /// <summary>The longest array of the shared pool, which would retain too many longer arrays.</summary>
    private const int MaxSmallBytes = 32 << 10;

    /// <summary>The longest pooled array that is not in the large object heap.</summary>
    private const int MaxMediumBytes = 64 << 10;

    /// <summary>The shortest pooled array in the large object heap. One length serves many requests.</summary>
    private const int MinLargeBytes = 128 << 10;

    /// <summary>The number of lengths that <see cref="RoundUp"/> has between two large powers of two.</summary>
    private const int LengthsPerDoubling = 16;

    /// <summary>The number of unused arrays that <see cref="MediumPool"/> retains.</summary>
    private const int MaxMediumArrays = 16;

    /// <summary>The collections for one allocation. Other threads can take the memory that one has freed.</summary>
    private const int MaxCollections = 3;

    private static readonly ArrayPool<byte> MediumPool =
        Poison.Wrap(ArrayPool<byte>.Create(MaxMediumBytes, MaxMediumArrays));

    private static readonly ArrayPool<byte> LargePool = Poison.Wrap(new WeakArrayPool());

    /// <summary>Returns a new array whose contents are undefined.</summary>
    /// <exception cref="OutOfMemoryException">The heap is full.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static byte[] Allocate(int length) => length <= MaxMediumBytes
        ? GC.AllocateUninitializedArray<byte>(length)
        : AllocateWithRetry(static bytes => GC.AllocateUninitializedArray<byte>(bytes), length);

    /// <summary>Returns a copy of <paramref name="bytes"/> that is truncated, or padded with zeros.</summary>
    /// <inheritdoc cref="Allocate" path="/exception"/>
    public static byte[] Copy(ReadOnlySpan<byte> bytes, int length)
    {
        byte[] copy = Allocate(length);
        int copied = Math.Min(bytes.Length, length);
        bytes[..copied].CopyTo(copy);
        copy.AsSpan(copied).Clear();
        return copy;
    }

    /// <summary>Returns a copy of <paramref name="bytes"/>.</summary>
    /// <inheritdoc cref="Allocate" path="/exception"/>
    public static byte[] Copy(ReadOnlySpan<byte> bytes) => Copy(bytes, bytes.Length);

    /// <summary>Returns an array of at least <paramref name="length"/> bytes, for <see cref="Return"/>.</summary>
    /// <inheritdoc cref="Allocate" path="/exception"/>
    public static byte[] Rent(int length) => length switch
    {
        <= MaxSmallBytes => BytePool.Shared.Rent(length),
        <= MaxMediumBytes => MediumPool.Rent(length),
        _ => LargePool.Rent(Math.Max(length, MinLargeBytes)),
    };

    /// <summary>
    /// Returns the length to <see cref="Rent"/> and to reserve for <paramref name="length"/> bytes. Similar lengths get
    /// the same result, so that they share their arrays.
    /// </summary>
    public static int RoundUp(int length)
    {
        if (length <= MinLargeBytes) return (int)BitOperations.RoundUpToPowerOf2((uint)length);
        long step = (1 << BitOperations.Log2((uint)length)) / LengthsPerDoubling;
        return (int)Math.Min((length + step - 1) / step * step, Math.Max(length, Array.MaxLength));
    }

    /// <summary>Returns an array from <see cref="Rent"/> to its pool.</summary>
    public static void Return(byte[] array)
    {
        if (array.Length <= MaxSmallBytes) BytePool.Shared.Return(array);
        else if (array.Length <= MaxMediumBytes) MediumPool.Return(array);
        else LargePool.Return(array);
    }

    /// <summary>Calls <paramref name="allocate"/>, and repeats it after a collection if the heap refuses.</summary>
    /// <inheritdoc cref="Allocate" path="/exception"/>
    public static TResult AllocateWithRetry<TState, TResult>(Func<TState, TResult> allocate, TState state)
    {
        for (int collections = 0; ; collections++)
        {
            try
            {
                return allocate(state);
            }
            catch (OutOfMemoryException) when (collections < MaxCollections)
            {
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
            }
        }
    }
}
