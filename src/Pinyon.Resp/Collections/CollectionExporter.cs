using System.Runtime.InteropServices;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>Converts a copy of a collection's stored value to an item sequence.</summary>
/// <remarks>
/// The item sequence is the form in which clients export and import a collection (docs/server/http-reference.md).
/// <code>
/// sequence = count:varint item* (field:string time:i64)*                         a hash lists its expiring fields
/// item     = field:string value:string | member:string score:f64 | string      hash | sorted set | set or list
/// string   = length:varint byte*
/// </code>
/// </remarks>
internal sealed class CollectionExporter
{
    private const int MaxNumberLength = 5;

    private readonly EntryType _type;
    private readonly List<ReadOnlyMemory<byte>> _leaves = [];
    private readonly byte[] _number = new byte[MaxNumberLength];
    private long _visitedBytes;
    private int _count;

    /// <exception cref="CacheException">The value, which another member may have sent, is malformed.</exception>
    public CollectionExporter(EntryType type, ReadOnlyMemory<byte> stored)
    {
        _type = type;
        if (stored.Span is [CollectionEditor.PackedFormat or CollectionEditor.PackedExpiringFormat, ..])
        {
            AddLeaf(stored[1..]);
        }
        else
        {
            if (!MemoryMarshal.TryRead(stored.Span, out CollectionHeader header)) throw CollectionErrors.Malformed();
            AddLeaves(stored, header.Items, header.ItemsLevel);
        }

        Length = GetParts().Sum(part => part.Length);
    }

    /// <summary>The length of the item sequence in bytes.</summary>
    public int Length { get; }

    /// <summary>Returns the item sequence without copying it. Each part is valid until the next is returned.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> GetParts()
    {
        yield return EncodeNumber(_count);
        foreach ((ReadOnlyMemory<byte> name, ReadOnlyMemory<byte> value, _) in GetItems())
        {
            yield return EncodeNumber(name.Length);
            yield return name;
            if (_type is EntryType.Hash) yield return EncodeNumber(value.Length);
            if (_type is EntryType.Hash or EntryType.SortedSet) yield return value;
        }

        if (_type is not EntryType.Hash) yield break;
        foreach ((ReadOnlyMemory<byte> name, _, long time) in GetItems().Where(static item => item.ExpiresAt != 0))
        {
            yield return EncodeNumber(name.Length);
            yield return name;
            yield return BitConverter.GetBytes(time);
        }
    }

    private IEnumerable<(ReadOnlyMemory<byte> Name, ReadOnlyMemory<byte> Value, long ExpiresAt)> GetItems()
    {
        foreach (ReadOnlyMemory<byte> leaf in _leaves)
        {
            for (int end = 0; end < leaf.Length;)
            {
                var item = Item.Read(leaf.Span, ref end);
                int valueStart = end - item.Value.Length;
                yield return (leaf[(valueStart - item.Name.Length)..valueStart], leaf[valueStart..end], item.ExpiresAt);
            }
        }
    }

    private ReadOnlyMemory<byte> EncodeNumber(int number) => _number.AsMemory(0, Item.WriteNumber(_number, number));

    private void AddLeaves(ReadOnlyMemory<byte> stored, NodeReference reference, int level)
    {
        // All nodes must fit in the value together. Otherwise branches share children, and the walk could take hours.
        _visitedBytes += Math.Max(reference.Length, ExtentAllocator.PageLength);
        long end = (long)(uint)reference.Offset + (uint)reference.Length;
        if (end > stored.Length || _visitedBytes > stored.Length) throw CollectionErrors.Malformed();

        ReadOnlyMemory<byte> node = stored.Slice(reference.Offset, reference.Length);
        if (level == 0)
        {
            AddLeaf(node);
            return;
        }

        ReadOnlySpan<NodeReference> children = MemoryMarshal.Cast<byte, NodeReference>(node.Span);
        foreach (NodeReference child in children) AddLeaves(stored, child, level - 1);
    }

    private void AddLeaf(ReadOnlyMemory<byte> leaf)
    {
        _leaves.Add(leaf);
        for (int position = 0; position < leaf.Length; _count++) Item.Read(leaf.Span, ref position);
    }
}
