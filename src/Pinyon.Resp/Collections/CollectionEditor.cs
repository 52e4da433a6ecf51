using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Pinyon.Entries;
using Pinyon.Procedures;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>Loads the parts of a key's collection that a command uses, and writes the changed parts back.</summary>
/// <remarks>
/// Spans and items that a collection returns are valid until it is changed or disposed, so copy them before passing
/// them to a method that changes the same collection. Any method can throw a <see cref="CacheException"/> if the value
/// is malformed or has just been evicted, or if the command exceeds the memory for collections. The stored
/// collection is then unchanged. Use a collection on one thread only.
/// </remarks>
internal sealed class CollectionEditor : IDisposable
{
    // A collection is one entry, so it expires, is evicted and migrates as a whole. Its value has one of two formats:
    //
    //     packed   0 · item · item · …
    //              1 · item · item · …        a hash with fields that expire; its index is rebuilt when it is opened
    //     paged    CollectionHeader, which starts with 2 · extent · extent · … · spare space
    //
    // A packed collection is the single leaf of an ItemTree, and each change rewrites it. When that leaf splits, the
    // collection becomes paged for good: each node gets an extent, and a change is a patch of a few ranges. The value
    // grows by an eighth at a time, and is rewritten when less than a quarter of it is in use.

    public const byte PackedFormat = 0;
    public const byte PackedExpiringFormat = 1;

    private const byte PagedFormat = 2;
    private const int MaxLevel = 16;
    private const int HashBits = 32;

    /// <summary>The bytes that the first read returns, which is the whole value of most packed collections.</summary>
    private const int FirstReadLength = 1 + (2 * ExtentAllocator.PageLength);

    private const int MaxRetainedLength = 16 << 10;
    private const int MaxRetainedPages = 8;

    /// <summary>The part of a value's maximum length that is left for the entry's attributes.</summary>
    private const int AttributeBytes = 4 << 10;

    /// <summary>A rewrite holds a collection twice, and leaves half of the budget for other work.</summary>
    private const int CompactionDivisor = 4;

    /// <summary>The work of opening a collection or loading a node, in the units of <see cref="WorkMeter"/>.</summary>
    private const int LoadCost = 1024;

    [ThreadStatic]
    private static CollectionEditor? _unused;

    private readonly ExtentAllocator _extents;
    private readonly ValuePatch _patch = new();
    private readonly WorkMeter _unlimitedMeter = WorkMeter.CreateUnlimited();
    private readonly List<TreeNode> _changed = [];

    /// <summary>The first pages that a command loads, which the next command reuses with their buffers.</summary>
    private readonly TreeNode?[] _pages = new TreeNode?[MaxRetainedPages];
    private int _usedPages;
    private CollectionHeader _header;
    private Keyspace _keyspace;

    /// <summary>The stored collection. Its length is 0 if there is none, or if it is being replaced.</summary>
    private EntryMetadata _entry;
    private EntryType _type;
    private OpenMode _mode;
    private byte[] _key = [];
    private int _keyLength;

    /// <summary>The minimum size of the extents that the loaded branches refer to.</summary>
    private long _referencedBytes;

    private CollectionEditor()
    {
        _extents = new ExtentAllocator(this);
        Items = new ItemTree(this);
        Index = new ItemTree(this);
        Items.Reset();
        Index.Reset();
    }

    /// <summary>The collection's items, in the order of its type.</summary>
    public ItemTree Items { get; }

    /// <summary>
    /// The items of a large sorted set once more, ordered by hash; or the names of a hash's expiring fields, with their
    /// expiration times as scores. Empty for other collections.
    /// </summary>
    public ItemTree Index { get; }

    /// <summary>Counts the memory of the loaded nodes, and any other memory that grows with the collection.</summary>
    public HeapAccount Heap { get; } = new();

    /// <inheritdoc cref="HeapAccount.Meter"/>
    public WorkMeter Meter => Heap.Meter;

    public ref CollectionHeader Header => ref _header;

    /// <summary>The result of <see cref="Keyspace.GetFieldTime"/>, or 0 if no stored field expires.</summary>
    public long FieldTime { get; private set; }

    private bool HasExpiringFields => _type is EntryType.Hash && Index.Count > 0;

    private ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    private bool NeedsPages => !Items.Root.IsLeaf || (Index.Count > 0 && _type is not EntryType.Hash);

    private byte PackedMarker => Index.Count > 0 ? PackedExpiringFormat : PackedFormat;

    /// <summary>The length to which patches can grow the collection.</summary>
    private int MaxLength => _keyspace.View.MaxCollectionLength - AttributeBytes;

    /// <summary>The maximum length of a collection that is written from one buffer.</summary>
    private int MaxBufferLength => _keyspace.MaxValueLength - AttributeBytes;

    /// <summary>
    /// The most used bytes that a sparse collection can have and still be compacted. Compaction rewrites the whole
    /// value, so a larger collection could exceed a memory limit and fail the command that removes its members.
    /// </summary>
    private long MaxCompactedLength => Math.Min(
        Math.Min(_keyspace.View.MaxRewrittenLength, MaxBufferLength / 2), Heap.Budget.MaxBytes / CompactionDivisor);

    /// <summary>Creates an empty collection without a key, for <see cref="ToStoredValue"/>. Dispose it once.</summary>
    public static CollectionEditor Create(EntryType type, MemoryBudget budget)
    {
        CollectionEditor editor = _unused ?? new CollectionEditor();
        _unused = null;
        editor.Heap.Budget = budget;
        editor.Heap.Meter = editor._unlimitedMeter;
        editor._type = type;
        editor.Items.Order = type switch
        {
            EntryType.List => ItemOrder.Position,
            EntryType.SortedSet => ItemOrder.Score,
            _ => ItemOrder.Hash,
        };
        editor.Index.Order = type is EntryType.Hash ? ItemOrder.Score : ItemOrder.Hash;
        return editor;
    }

    /// <summary>Opens a key's collection, which is empty if the key is missing. Dispose it exactly once.</summary>
    /// <exception cref="CacheException">The key has a value of another type, which is Redis's WRONGTYPE.</exception>
    public static CollectionEditor Open(in Keyspace keyspace, ReadOnlySpan<byte> key, EntryType type, OpenMode mode)
    {
        CollectionEditor editor = Create(type, keyspace.CollectionBudget);
        editor.Heap.Meter = keyspace.View.Meter;
        editor._keyspace = keyspace;
        editor._mode = mode;
        if (key.Length > editor._key.Length) editor._key = new byte[2 * key.Length];
        key.CopyTo(editor._key);
        editor._keyLength = key.Length;
        try
        {
            editor.Meter.Add(LoadCost);
            if (mode is OpenMode.Replace) editor.InheritSeed();
            else editor.LoadRoots();
            editor.FieldTime = editor.HasExpiringFields ? keyspace.GetFieldTime(key) : 0;
            if (editor.HasExpiringFields) editor.CheckExpiredFields();
            return editor;
        }
        catch
        {
            editor.Dispose();
            throw;
        }
    }

    /// <summary>Tells the <see cref="FieldExpirer"/> when the next field of a hash expires, if one does.</summary>
    public void ScheduleExpiration()
    {
        if (!HasExpiringFields) return;
        _keyspace.Notify(KeyspaceEvent.FieldsExpire((long)Index.Seek(0).Item.Score), Key);
    }

    /// <summary>Continues as if the collection had been opened with <see cref="OpenMode.Replace"/>.</summary>
    public void Clear()
    {
        Items.Reset();
        Index.Reset();
        _header = default;
        _entry = default;
        _mode = OpenMode.Replace;
    }

    /// <summary>Returns the hash by which a name is ordered.</summary>
    public ulong GetHash(ReadOnlySpan<byte> name)
    {
        if (_header.Seed == 0) _header.Seed = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) | 1;
        return XxHash3.HashToUInt64(name, _header.Seed) >> (64 - HashBits);
    }

    /// <summary>Returns a working copy of a stored node.</summary>
    public TreeNode Load(NodeReference reference, int level)
    {
        CheckExtent(reference.Offset, reference.Length);
        Meter.Add(LoadCost);
        TreeNode node = RentNode(level);
        Copy(reference.Offset, node.Reset(reference.Length));
        if (!node.IsLeaf)
        {
            if (node.Length % NodeReference.Size != 0) throw CollectionErrors.Malformed();
            CollectionsMarshal.SetCount(node.Children, node.References.Length);

            // A command loads each branch once, so the children must fit in the value together. Otherwise branches
            // share children, and a small crafted value could keep a command busy for hours.
            foreach (NodeReference child in node.References)
            {
                _referencedBytes += Math.Max(child.Length, ExtentAllocator.PageLength);
            }

            if (_referencedBytes > _header.End) throw CollectionErrors.Malformed();
        }

        bool isValid = level <= MaxLevel && reference.Count > 0 && reference.Count <= _header.End;
        if (!isValid || node.CountItems() != reference.Count) throw CollectionErrors.Malformed();
        node.Count = reference.Count;
        ItemTree.CheckSize(node);
        node.StoredOffset = reference.Offset;
        node.StoredLength = reference.Length;
        return node;
    }

    /// <inheritdoc cref="ExtentAllocator.Free"/>
    public void Free(TreeNode node) => _extents.Free(node);

    /// <summary>Throws unless the extent of a node with the given length lies within the stored value.</summary>
    public void CheckExtent(int offset, int length)
    {
        long end = Math.Min(_header.End, _entry.Length);
        if (offset < CollectionHeader.Size || length <= 0 || length > end) throw CollectionErrors.Malformed();
        if (length > ExtentAllocator.MaxNodeLength) throw CollectionErrors.Malformed();
        if (offset > end - ExtentAllocator.GetCapacity(length)) throw CollectionErrors.Malformed();
    }

    /// <summary>Copies a range of the stored value.</summary>
    public void Copy(int offset, Span<byte> destination)
    {
        if (!_keyspace.View.TryCopy(Key, _entry.Version, offset, destination)) throw CollectionErrors.Evicted();
    }

    /// <summary>
    /// Stores the changes, or removes the key if the collection is empty. Reports no keyspace event. Call this method
    /// at most once, and afterwards use only the collection's count.
    /// </summary>
    /// <returns>An error text if the write was refused and the key is unchanged.</returns>
    public string? Commit()
    {
        if (Items.Count == 0)
        {
            if (_entry.Length > 0 || _mode is OpenMode.Replace) _keyspace.Remove(Key);
            return null;
        }

        if (_header.Format is PagedFormat) return WritePatch();
        if (NeedsPages) return WritePaged();
        if (!Items.Root.IsChanged) return null;

        Items.Root.Splice(0, 0, 1)[0] = PackedMarker;
        return Write(Items.Root.Bytes);
    }

    /// <summary>Returns the value of a collection without a key. The caller has reserved the value's memory.</summary>
    /// <exception cref="CacheException">The entry would be longer than <paramref name="maxEntryLength"/>.</exception>
    public byte[] ToStoredValue(int maxEntryLength)
    {
        if (!NeedsPages && Items.Root.Length <= ExtentAllocator.MaxNodeLength)
        {
            return [PackedMarker, .. Items.Root.Bytes];
        }

        // A collection that was exported at the size limit must fit again, although its leaves now split elsewhere.
        // Other collections retain the free space in their leaves, so that the next insertions do not split them all.
        int maxLength = maxEntryLength - AttributeBytes;
        if (CollectionHeader.Size + MeasureExtents(Items.Root) + MeasureExtents(Index.Root) > maxLength)
        {
            Items.FillLeaves();
            Index.FillLeaves();
        }

        PlaceInNewValue(maxLength);
        return CopyNewValue();
    }

    public void Dispose()
    {
        Items.Release(MaxRetainedLength);
        Index.Release(MaxRetainedLength);
        _extents.Reset();
        _changed.Clear();
        if (_usedPages > 0) ReleasePages();
        _header = default;
        _referencedBytes = 0;
        _entry = default;
        _keyspace = default;

        // The lists of an editor that has worked on many nodes are too large to retain.
        if (!Heap.HasEntered) _unused = this;
        Heap.Clear();
    }

    // Returns the stored size of a node and its descendants, which must all be loaded.
    private static long MeasureExtents(TreeNode node) =>
        ExtentAllocator.GetCapacity(node.Length) + (node.IsLeaf ? 0 : node.Children.Sum(each => MeasureExtents(each!)));

    private TreeNode RentNode(int level)
    {
        if (_usedPages == _pages.Length) return new TreeNode(level, Heap);
        TreeNode node = _pages[_usedPages++] ??= new TreeNode(level, Heap);
        node.Level = level;
        return node;
    }

    private void ReleasePages()
    {
        foreach (ref TreeNode? page in _pages.AsSpan(0, _usedPages))
        {
            page!.Parent = null;
            if (!page.IsLeaf) page.Children.Clear();
            if (page.Capacity > FirstReadLength) page = null;
        }

        _usedPages = 0;
        _patch.Reset(0);
    }

    // Keeps the order of the replaced collection, so that its scans need not start over.
    private void InheritSeed()
    {
        bool exists = _keyspace.View.TryRead(Key, out EntryMetadata entry, out var start, 0, CollectionHeader.Size);
        bool isPaged = exists && entry.Attributes.Type == _type && start is [PagedFormat, ..];
        if (isPaged && MemoryMarshal.TryRead(start, out CollectionHeader replaced)) _header.Seed = replaced.Seed;
    }

    // A hash whose fields have all expired is missing, so a write must not inherit the key's time to live.
    private void CheckExpiredFields()
    {
        int expired = new ExpirationIndex(Index).CountExpired(FieldTime);
        if (expired == 0 || _mode is OpenMode.Maintain) return;
        ScheduleExpiration();
        if (expired == Items.Count) Clear();
    }

    private void LoadRoots()
    {
        IProcedureView view = _keyspace.View;
        ref EntryMetadata entry = ref _entry;
        ReadOnlySpan<byte> start = default;
        bool exists = _mode is OpenMode.Maintain
            ? view.TryPeek(Key, out entry)
            : view.TryRead(Key, out entry, out start, 0, FirstReadLength);
        if (_mode is OpenMode.Read) view.CountRead(Key, exists);
        if (!exists) return;
        if (entry.Attributes.Type != _type) throw CollectionErrors.WrongType();

        if (_mode is OpenMode.Maintain)
        {
            byte[] header = new byte[Math.Min(entry.Length, CollectionHeader.Size)];
            Copy(offset: 0, header);
            start = header;
        }

        bool hasExpiringFields = start is [PackedExpiringFormat, ..] && _type is EntryType.Hash;
        if (start is [PackedFormat, ..] || hasExpiringFields)
        {
            Span<byte> items = Items.Root.Reset((int)entry.Length - 1);
            start[1..].CopyTo(items);
            if (start.Length < entry.Length) Copy(start.Length, items[(start.Length - 1)..]);
            Items.Root.Count = (int)Items.Root.CountItems();
            ItemTree.CheckSize(Items.Root);
            Meter.Add((long)ItemTree.SkipCost * Items.Count);
            if (hasExpiringFields) new ExpirationIndex(Index).AddAll(Items);
            return;
        }

        bool isPaged = start is [PagedFormat, ..] && MemoryMarshal.TryRead(start, out _header);
        if (!isPaged || _header.End > entry.Length) throw CollectionErrors.Malformed();
        Items.Root = Load(_header.Items, _header.ItemsLevel);
        if (_header.Index.Count != 0) Index.Root = Load(_header.Index, _header.IndexLevel);
    }

    private string? Write(ReadOnlySpan<byte> value)
    {
        if (value.Length > MaxBufferLength) throw CollectionErrors.TooLargeAtOnce(MaxBufferLength);
        if (_entry.Length > 0) return _keyspace.Set(Key, value, _entry.Attributes);
        return _keyspace.Set(Key, value, _keyspace.CreateAttributes() with { Type = _type });
    }

    // Writes the whole collection in the paged format, without free extents.
    private string? WritePaged()
    {
        long remainingBytes = MaxBufferLength;
        Detach(Items, Items.Root, ref remainingBytes);
        Detach(Index, Index.Root, ref remainingBytes);
        PlaceInNewValue(MaxLength);
        Heap.Add(_header.End);
        return Write(CopyNewValue());
    }

    private void PlaceInNewValue(int maxLength)
    {
        _header = new CollectionHeader { Format = PagedFormat, Seed = _header.Seed, End = CollectionHeader.Size };
        PlaceTrees(maxLength);
    }

    private byte[] CopyNewValue()
    {
        byte[] value = ByteArrays.Copy([], _header.End);
        MemoryMarshal.Write(value, _header);
        foreach (TreeNode node in _changed) node.Bytes.CopyTo(value.AsSpan(node.StoredOffset));
        return value;
    }

    private string? WritePatch()
    {
        EntryMetadata entry = _entry;
        bool isSparse = entry.Length > MaxRetainedLength && _header.UsedBytes < entry.Length / 4;
        if (isSparse && _header.UsedBytes <= MaxCompactedLength) return WritePaged();

        PlaceTrees(MaxLength);
        if (_changed.Count == 0 && _extents.IsUnchanged) return null;
        _extents.LinkFreedExtents();
        int end = _header.End;
        _patch.Reset(end <= entry.Length ? (int)entry.Length : Math.Min(end + (end / 8), MaxLength));
        ReservePatch();
        _patch.Add(0, MemoryMarshal.AsBytes(new ReadOnlySpan<CollectionHeader>(in _header)));
        foreach ((int offset, int next) in _extents.Links) _patch.Add(offset, BitConverter.GetBytes(next));
        foreach (TreeNode node in _changed)
        {
            _patch.Add(node.StoredOffset + node.ChangedRange.Start.Value, node.Bytes[node.ChangedRange]);
        }

        // A collection that has been evicted since it was read counts as evicted after the change.
        WriteStatus status = _keyspace.View.Patch(Key, entry.Version, _patch);
        return status is WriteStatus.NotFound ? null : KeyspaceErrors.ForStatus(status, _type);
    }

    // Allocates the patch's buffer at once, because a growing buffer would need up to three times the memory.
    private void ReservePatch()
    {
        int bytes = CollectionHeader.Size + (_extents.Links.Count * sizeof(int));
        foreach (TreeNode node in _changed) bytes += node.Bytes[node.ChangedRange].Length;
        Heap.Add(bytes);
        _patch.EnsureCapacity(1 + _extents.Links.Count + _changed.Count, bytes);
    }

    // Loads all nodes, and makes them forget their extents.
    private void Detach(ItemTree tree, TreeNode node, ref long remainingBytes)
    {
        remainingBytes -= node.Length;
        if (remainingBytes < 0) throw CollectionErrors.TooLargeAtOnce(MaxBufferLength);
        node.StoredOffset = 0;
        for (int i = 0; !node.IsLeaf && i < node.Children.Count; i++)
        {
            Detach(tree, tree.GetChild(node, i), ref remainingBytes);
        }
    }

    private void PlaceTrees(int maxLength)
    {
        if (Index.Count == 0) Free(Index.Root);
        _header.Items = Place(Items.Root, sortKey: 0, maxLength);
        _header.Index = Index.Count == 0 ? default : Place(Index.Root, sortKey: 0, maxLength);
        _header.ItemsLevel = (byte)Items.Root.Level;
        _header.IndexLevel = (byte)Index.Root.Level;
    }

    // Gives a node and its loaded descendants extents of the right size, and collects those that have changed.
    private NodeReference Place(TreeNode node, ulong sortKey, int maxLength)
    {
        for (int i = 0; !node.IsLeaf && i < node.Children.Count; i++)
        {
            if (node.Children[i] is not { } child) continue;
            node.SetReference(i, Place(child, node.References[i].SortKey, maxLength));
        }

        if (ExtentAllocator.GetCapacity(node.Length) != ExtentAllocator.GetCapacity(node.StoredLength)) Free(node);
        if (node.StoredOffset == 0)
        {
            node.StoredOffset = _extents.Allocate(node.Length, maxLength);
            node.MarkChanged(0, node.Length);
        }

        if (node.IsChanged) _changed.Add(node);
        return new NodeReference(sortKey, node.StoredOffset, node.Length, node.Count);
    }
}
