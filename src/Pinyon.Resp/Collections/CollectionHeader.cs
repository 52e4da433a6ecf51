using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.Resp.Collections;

/// <summary>The stored start of a paged collection's value. All numbers are little-endian.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal struct CollectionHeader
{
    public const int Size = 16 + (2 * NodeReference.Size) + (ExtentAllocator.SizeClassCount * sizeof(int)) + 4;

    /// <summary>The first byte of every collection, which tells a packed from a paged one.</summary>
    public byte Format;

    public byte ItemsLevel;
    public byte IndexLevel;

    /// <summary>The position after the last extent. The rest of the value is spare space.</summary>
    public int End;

    /// <summary>The total size of the extents that hold nodes.</summary>
    public int UsedBytes;

    /// <summary>The random seed of the names' hashes, which keeps clients from choosing colliding names.</summary>
    public long Seed;

    public NodeReference Items;
    public NodeReference Index;

    /// <summary>The first free extent of each size class, or 0. A free extent starts with the next one.</summary>
    public FreeLists Free;

    [InlineArray(ExtentAllocator.SizeClassCount)]
    public struct FreeLists
    {
        private int _first;
    }
}
