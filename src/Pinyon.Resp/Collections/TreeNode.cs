using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.Resp.Collections;

/// <summary>
/// The working copy of a node of an <see cref="ItemTree"/>. A leaf's bytes are encoded items, and a branch's bytes are
/// one <see cref="NodeReference"/> for each child.
/// </summary>
/// <param name="level">0 for a leaf, and one more than the level of the children for a branch.</param>
/// <param name="heap">Counts the node's memory.</param>
internal sealed class TreeNode(int level, HeapAccount heap)
{
    /// <summary>The estimated memory of a node's objects, apart from the bytes in its buffer.</summary>
    private const int ObjectBytes = 128;

    /// <summary>The most bytes by which a buffer exceeds the length for which it is allocated.</summary>
    private const int MaxSpareBytes = ExtentAllocator.PageLength / 4;

    /// <summary>The number of searches in a leaf that together cost about as much as indexing the leaf.</summary>
    private const int MaxUnindexedLookups = 16;

    private byte[] _buffer = [];
    private ushort[]? _nameIndex;

    /// <summary>The calls of <see cref="CountLookup"/> since the last change, up to the one that indexed.</summary>
    private int _lookups;
    private int _changeStart = int.MaxValue;
    private int _changeEnd;

    public int Level { get; set; } = level;

    public bool IsLeaf => Level == 0;

    public TreeNode? Parent { get; set; }

    /// <summary>A branch's children. A child that has not been loaded is null.</summary>
    public List<TreeNode?> Children => field ??= [];

    /// <summary>The number of items in and below the node.</summary>
    public int Count { get; set; }

    public int Length { get; private set; }

    /// <summary>The size of the node's buffer.</summary>
    public int Capacity => _buffer.Length;

    /// <summary>The position of the node's stored copy within the collection's value, or 0 if it has none.</summary>
    public int StoredOffset { get; set; }

    /// <summary>The length of the node's stored copy.</summary>
    public int StoredLength { get; set; }

    public bool IsChanged => _changeStart != int.MaxValue;

    public Span<byte> Bytes => _buffer.AsSpan(0, Length);

    /// <summary>The range of <see cref="Bytes"/> that differs from the stored copy.</summary>
    public Range ChangedRange => Math.Min(_changeStart, Length)..Math.Min(_changeEnd, Length);

    /// <summary>A branch's references. Those of loaded children are current only after a commit.</summary>
    public ReadOnlySpan<NodeReference> References => MemoryMarshal.Cast<byte, NodeReference>(Bytes);

    /// <summary>The node's position among the children of its parent.</summary>
    public int Index => Parent!.Children.IndexOf(this);

    private int NameIndexBytes => sizeof(ushort) * (_nameIndex?.Length ?? 0);

    public int GetChildCount(int index) => Children[index]?.Count ?? References[index].Count;

    public int GetChildLength(int index) => Children[index]?.Length ?? References[index].Length;

    /// <summary>Empties the node, and returns the bytes into which the caller copies a stored node.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Reset(int length)
    {
        Length = 0;
        if (length > _buffer.Length) Reallocate(length);
        Length = length;
        Parent = null;
        Count = 0;
        StoredOffset = 0;
        _changeStart = int.MaxValue;
        _changeEnd = 0;
        _lookups = 0;
        _nameIndex = null;
        return Bytes;
    }

    /// <summary>Returns a leaf's <see cref="LeafIndex"/> after many lookups without a change, and else null.</summary>
    public ushort[]? CountLookup()
    {
        if (_lookups > MaxUnindexedLookups) return _nameIndex;
        if (_lookups == MaxUnindexedLookups) RebuildNameIndex();
        _lookups++;
        return null;
    }

    /// <summary>Stops counting the memory of a node that its tree no longer refers to.</summary>
    public void Discard() => heap.Add(-GetHeapBytes(Capacity) - NameIndexBytes);

    /// <summary>Counts the items of a node whose bytes have been loaded or moved.</summary>
    /// <exception cref="CacheException">The bytes are malformed.</exception>
    public long CountItems()
    {
        long count = 0;
        if (IsLeaf)
        {
            ReadOnlySpan<byte> items = Bytes;
            int position = 0;
            for (; (uint)position < (uint)items.Length; count++) position = Item.Skip(items, position, out _);
            return position == items.Length ? count : throw CollectionErrors.Malformed();
        }

        for (int i = 0; i < Children.Count; i++)
        {
            count += GetChildCount(i) > 0 ? GetChildCount(i) : throw CollectionErrors.Malformed();
        }

        return count;
    }

    /// <summary>Replaces a range of the bytes with a range of another length, which the caller must fill.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Splice(int start, int oldLength, int newLength)
    {
        if (newLength != oldLength) MoveRest(start + oldLength, start + newLength);
        _lookups = 0;
        MarkChanged(start, oldLength == newLength ? start + newLength : Length);
        return _buffer.AsSpan(start, newLength);
    }

    public void MarkChanged(int start, int end)
    {
        _changeStart = Math.Min(_changeStart, start);
        _changeEnd = Math.Max(_changeEnd, end);
    }

    public void SetReference(int index, in NodeReference reference)
    {
        if (References[index] == reference) return;
        MemoryMarshal.Write(Splice(index * NodeReference.Size, NodeReference.Size, NodeReference.Size), reference);
    }

    public void InsertChild(int index, ulong sortKey, TreeNode child)
    {
        var reference = new NodeReference { SortKey = sortKey };
        MemoryMarshal.Write(Splice(index * NodeReference.Size, 0, NodeReference.Size), reference);
        Children.Insert(index, child);
        child.Parent = this;
    }

    public void RemoveChild(int index)
    {
        Splice(index * NodeReference.Size, NodeReference.Size, 0);
        Children.RemoveAt(index);
    }

    /// <summary>Moves the items or children from byte <paramref name="start"/> on to the end of a sibling.</summary>
    public void MoveTail(int start, TreeNode sibling)
    {
        Bytes[start..].CopyTo(sibling.Splice(sibling.Length, 0, Length - start));
        Splice(start, Length - start, 0);
        if (Capacity > Math.Max(Length, ExtentAllocator.PageLength) + MaxSpareBytes) Reallocate(Length + MaxSpareBytes);
        if (!IsLeaf)
        {
            int first = start / NodeReference.Size;
            foreach (TreeNode? child in Children[first..])
            {
                child?.Parent = sibling;
                sibling.Children.Add(child);
            }

            Children.RemoveRange(first, Children.Count - first);
        }

        int total = Count + sibling.Count;
        Count = (int)CountItems();
        sibling.Count = total - Count;
    }

    // A branch's list of children takes less memory than its references.
    private long GetHeapBytes(int capacity) => capacity == 0 ? 0 : ObjectBytes + (IsLeaf ? capacity : 2L * capacity);

    private void RebuildNameIndex()
    {
        int slotCount = LeafIndex.GetSlotCount(Count);
        heap.Meter.Add(Length + ((long)MaxUnindexedLookups * Count));
        heap.Add((sizeof(ushort) * slotCount) - NameIndexBytes);
        _nameIndex = new ushort[slotCount];
        LeafIndex.Fill(_nameIndex, Bytes);
    }

    private void MoveRest(int from, int to)
    {
        int length = Length - from + to;
        if (length > _buffer.Length) Reallocate(length + Math.Min(length, MaxSpareBytes));
        _buffer.AsSpan(from..Length).CopyTo(_buffer.AsSpan(to));
        Length = length;
    }

    private void Reallocate(int capacity)
    {
        heap.Add(GetHeapBytes(capacity));
        byte[] buffer = ByteArrays.Allocate(capacity);
        Bytes.CopyTo(buffer);
        heap.Add(-GetHeapBytes(Capacity));
        _buffer = buffer;
    }
}
