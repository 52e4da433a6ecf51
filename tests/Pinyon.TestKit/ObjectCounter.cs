using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.TestKit.Isolation;

namespace Pinyon.TestKit;

/// <summary>Counts the objects that the current thread allocates. The runtime itself counts only their bytes.</summary>
internal static class ObjectCounter
{
    // A thread allocates consecutive addresses from its own block of about 8 KB. The objects between two marker arrays
    // can therefore be walked: each starts with the address of its method table, which gives the object's size.

    private const uint HasElementsFlag = 0x8000_0000;

    /// <summary>Runs an action and returns the number of objects that it has allocated on this thread.</summary>
    /// <returns>Null if a collection or the end of the thread's block came in between. Measure again then.</returns>
    public static int? Count(Action action)
    {
        int collections = GC.CollectionCount(0);
        long bytesBefore = Allocations.OnThisThread();
        byte[] first = new byte[1];
        action();
        long bytes = Allocations.OnThisThread() - bytesBefore;
        byte[] last = new byte[1];

        // Pass the markers to a method that is not inlined, so that they are not allocated on the stack.
        byte[]? heap = CopyObjects(first, last, bytes);
        if (heap is null || GC.CollectionCount(0) != collections) return null;

        int objects = 0;
        for (int offset = 0; offset < heap.Length; offset += GetSize(heap.AsSpan(offset))) objects++;
        return objects - 1;
    }

    // Copies the objects from the first marker up to the last marker, or returns null if they are not consecutive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static byte[]? CopyObjects(byte[] first, byte[] last, long bytes)
    {
        byte[] copy = new byte[bytes];
        if (Unsafe.ByteOffset(ref first[0], ref last[0]) != bytes) return null;

        // An array's elements follow the address of its method table and its length.
        MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Subtract(ref first[0], 2 * nint.Size), copy.Length).CopyTo(copy);
        return copy;
    }

    private static int GetSize(ReadOnlySpan<byte> instance)
    {
        nint methodTable = MemoryMarshal.Read<nint>(instance);
        uint flags = (uint)Marshal.ReadInt32(methodTable);
        int size = Marshal.ReadInt32(methodTable, sizeof(uint));
        if ((flags & HasElementsFlag) != 0) size += (ushort)flags * MemoryMarshal.Read<int>(instance[nint.Size..]);
        return (size + nint.Size - 1) / nint.Size * nint.Size;
    }
}
