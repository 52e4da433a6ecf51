namespace Pinyon.Resp.Collections;

/// <summary>Assigns the nodes of a paged collection to ranges of its value (extents), and reuses free ones.</summary>
/// <param name="editor">Has the collection's header, and reads its value.</param>
internal sealed class ExtentAllocator(CollectionEditor editor)
{
    /// <summary>The size of the smallest extent, which holds any node except a leaf with one large item.</summary>
    public const int PageLength = 2 << 10;

    /// <summary>One size class for pages, and four for each doubling up to the size of the largest node.</summary>
    public const int SizeClassCount = 61;

    /// <summary>The capacity of the last size class.</summary>
    public const int MaxNodeLength = 64 << 20;

    /// <summary>The estimated heap memory with which a freed extent is remembered, linked and written.</summary>
    private const int BytesPerFreedExtent = 48;

    private readonly List<(int Offset, int Length)> _freed = [];

    /// <summary>The links that <see cref="LinkFreedExtents"/> has created, to be written to the value.</summary>
    public List<(int Offset, int Next)> Links { get; } = [];

    /// <summary>Whether the command has freed no extent.</summary>
    public bool IsUnchanged => _freed.Count == 0;

    /// <summary>Returns the size of the extent for a node of the given length.</summary>
    public static int GetCapacity(int length)
    {
        if (length <= PageLength) return PageLength;
        int shift = int.Log2(length - 1) - 2;
        return (((length - 1) >> shift) + 1) << shift;
    }

    public void Reset()
    {
        _freed.Clear();
        Links.Clear();
    }

    /// <summary>Returns the position of an extent for a node of the given length.</summary>
    /// <exception cref="CacheException">The value would exceed <paramref name="maxValueLength"/>.</exception>
    public int Allocate(int length, int maxValueLength)
    {
        if (length > MaxNodeLength) throw CollectionErrors.TooLarge(Math.Min(MaxNodeLength, maxValueLength));
        ref CollectionHeader header = ref editor.Header;
        ref int firstFree = ref header.Free[GetSizeClass(length)];
        int capacity = GetCapacity(length);
        int offset = firstFree;
        header.UsedBytes += capacity;
        if (offset != 0)
        {
            editor.CheckExtent(offset, length);
            Span<byte> next = stackalloc byte[sizeof(int)];
            editor.Copy(offset, next);
            firstFree = BitConverter.ToInt32(next);
            return offset;
        }

        if (header.End > maxValueLength - capacity) throw CollectionErrors.TooLarge(maxValueLength);
        header.End += capacity;
        return header.End - capacity;
    }

    /// <summary>Frees the extent of a node's stored copy, if it has one. Only later commands reuse it.</summary>
    public void Free(TreeNode node)
    {
        if (node.StoredOffset == 0) return;
        editor.Heap.Add(BytesPerFreedExtent);
        _freed.Add((node.StoredOffset, node.StoredLength));
        editor.Header.UsedBytes -= GetCapacity(node.StoredLength);
        node.StoredOffset = 0;
    }

    /// <summary>Adds the freed extents to the free lists. Call this method after the last allocation.</summary>
    public void LinkFreedExtents()
    {
        foreach ((int offset, int length) in _freed)
        {
            ref int firstFree = ref editor.Header.Free[GetSizeClass(length)];
            Links.Add((offset, firstFree));
            firstFree = offset;
        }
    }

    private static int GetSizeClass(int length)
    {
        if (length <= PageLength) return 0;
        int log = int.Log2(length - 1);
        return 1 + (4 * (log - int.Log2(PageLength))) + (((length - 1) >> (log - 2)) & 3);
    }
}
