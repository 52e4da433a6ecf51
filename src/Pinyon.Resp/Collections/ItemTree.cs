namespace Pinyon.Resp.Collections;

/// <summary>
/// A sequence of items that finds an item by rank, by name or by score in logarithmic time. It loads only the nodes
/// that an operation needs, and changes only their working copies.
/// </summary>
/// <param name="editor">Loads nodes from the collection's value.</param>
internal sealed class ItemTree(CollectionEditor editor)
{
    // This is a counted B+ tree: a branch records the number of items below each child, and a lower bound of their sort
    // keys. See Comer, "The Ubiquitous B-Tree" (1979), and Tatham, "Counted B-Trees" (2004).
    //
    // A node splits when it exceeds a page, unless it has only one item. It merges with a sibling when both fit in half
    // a page. A root that is a leaf may grow further, so that a small collection is a single list of items.
    //
    // Branches and changed leaves stay loaded until the command ends. Unchanged leaves are dropped when a lookup finds
    // too many of them, except for large ones: loading those again for each lookup could take hours.

    /// <summary>The work of passing an item in a leaf, in the units of <see cref="WorkMeter"/>.</summary>
    public const int SkipCost = 4;

    /// <summary>The work of finding a leaf.</summary>
    private const int LookupCost = 128;

    private const int MaxRootLeafLength = 2 * ExtentAllocator.PageLength;

    /// <summary>The number of items up to which a root may grow to <see cref="MaxLargeRootLength"/>.</summary>
    private const int MaxLargeRootItems = 4;

    private const int MaxLargeRootLength = 1 << 20;

    /// <summary>The number of items in a leaf above which a lookup avoids decoding them all.</summary>
    private const int MaxDecodedItems = 16;

    /// <summary>The longest name for that search, whose worst case grows with the name's length.</summary>
    private const int MaxSearchedLength = 64;

    /// <summary>The length of the longest leaf that a lookup drops.</summary>
    private const int MaxReloadedLength = 64 << 10;

    /// <summary>The unchanged leaves may use one part in this many of a collection's uncounted memory.</summary>
    private const int LoadedLeavesDivisor = 4;

    /// <summary>The leaves that have been loaded since unchanged leaves were last dropped.</summary>
    private readonly List<TreeNode> _loadedLeaves = [];

    private long _loadedLeafBytes;
    private TreeNode _reusedLeaf = new(level: 0, editor.Heap);

    public ItemOrder Order { get; set; }

    public TreeNode Root { get; set; } = new(level: 0, editor.Heap);

    public int Count => Root.Count;

    /// <inheritdoc cref="HeapAccount.Meter"/>
    public WorkMeter Meter => editor.Meter;

    /// <summary>Drops the working copy of an unchanged leaf, so that a long loop needs little memory.</summary>
    public static void Unload(TreeNode leaf)
    {
        if (!leaf.IsChanged && leaf.Parent is { } parent && leaf.Index is >= 0 and int index)
        {
            parent.Children[index] = null;
            leaf.Discard();
        }
    }

    /// <summary>Throws if a stored node should have been split, because searches within a node are linear.</summary>
    public static void CheckSize(TreeNode node)
    {
        // A few items of any length can share a leaf, because a leaf is never split between equal hashes.
        bool isTooLarge = node.IsLeaf
            ? node is { Length: > MaxRootLeafLength, Count: > MaxLargeRootItems }
            : node.Length > ExtentAllocator.PageLength;
        if (isTooLarge) throw CollectionErrors.Malformed();
    }

    /// <summary>Empties the tree.</summary>
    public void Reset()
    {
        Root = _reusedLeaf;
        Root.Reset(0);
    }

    /// <summary>Drops the nodes, but retains one small buffer for the next collection.</summary>
    public void Release(int maxRetainedLength)
    {
        if (Root == _reusedLeaf && Root.Capacity == 0 && _loadedLeaves.Count == 0) return;
        if (_reusedLeaf.Capacity > maxRetainedLength) _reusedLeaf = new TreeNode(level: 0, editor.Heap);
        _loadedLeaves.Clear();
        _loadedLeafBytes = 0;
        Reset();
    }

    /// <summary>Returns the position of the item with a rank, or the end if the rank is <see cref="Count"/>.</summary>
    public ItemPosition Seek(int rank)
    {
        TreeNode node = StartLookup();
        while (!node.IsLeaf)
        {
            int index = 0;
            while (index < node.Children.Count - 1 && rank >= node.GetChildCount(index))
            {
                rank -= node.GetChildCount(index++);
            }

            node = GetChild(node, index);
        }

        if (rank == node.Count) return new ItemPosition(node, node.Length);
        Meter.Add((long)SkipCost * rank);
        int offset = 0;
        for (; rank > 0; rank--) offset = Item.Skip(node.Bytes, offset, out _);
        return new ItemPosition(node, offset);
    }

    /// <summary>Returns the position of a point in a tree that is ordered by score.</summary>
    /// <param name="bound">The point.</param>
    /// <param name="rank">The number of items before the point.</param>
    public ItemPosition Seek(scoped in ScoreBound bound, out int rank)
    {
        TreeNode node = StartLookup();
        while (!node.IsLeaf)
        {
            int low = 0;
            for (int high = node.Children.Count - 1; low < high;)
            {
                int middle = (low + high + 1) / 2;
                bool isAfter = bound.IsAfter(node.References[middle].SortKey)
                    ?? bound.IsAfter(GetFirstItem(GetChild(node, middle)));
                if (isAfter) low = middle;
                else high = middle - 1;
            }

            node = GetChild(node, low);
        }

        Meter.Add((long)SkipCost * node.Count);
        rank = CountItemsBefore(node);
        int offset = 0;
        for (int next = 0; next < node.Length && bound.IsAfter(Item.Read(node.Bytes, ref next)); rank++) offset = next;
        return new ItemPosition(node, offset);
    }

    /// <summary>Looks up a name. Unless the tree is ordered by hash, that searches all leaves.</summary>
    /// <param name="name">The name.</param>
    /// <param name="position">The position of the item, or the position at which to insert a missing item.</param>
    public bool TryFind(ReadOnlySpan<byte> name, out ItemPosition position)
    {
        TreeNode leaf = Root.IsLeaf ? Root : FindLeaf(name);
        int offset = FindInLeaf(leaf, name);
        position = new ItemPosition(leaf, offset);
        return offset < leaf.Length;
    }

    /// <summary>Returns whole leaves of a tree that is ordered by hash, with at least the given count.</summary>
    /// <param name="cursor">
    /// The next hash, a fingerprint of the seed and a restart count, which fit a Lua number; 0 at the start and end.
    /// The scan starts over if the collection has been replaced by one with another seed, and thus another order.
    /// </param>
    /// <param name="minCount">The number of items to return if that many are left.</param>
    public ItemRange Scan(scoped ref ulong cursor, int minCount)
    {
        const ulong Fingerprints = 1 << 17;
        const ulong MaxPasses = 8;
        ulong fingerprint = Root.IsLeaf ? 0 : editor.GetHash([]) % Fingerprints;
        (ulong position, ulong restarts) = Math.DivRem(cursor, MaxPasses);
        bool isSameOrder = position % Fingerprints == fingerprint;
        bool startsOver = !isSameOrder && position >= Fingerprints && !Root.IsLeaf;
        if (startsOver && ++restarts == MaxPasses) throw CollectionErrors.ReplacedDuringScan();

        int start = isSameOrder ? CountItemsBefore(FindLeaf(position / Fingerprints)) : 0;
        TreeNode last = Seek((int)Math.Min(Count, start + Math.Max(minCount, 1) - 1L)).Leaf;
        TreeNode node = last;
        while (node.Parent is { } parent && node.Index == parent.Children.Count - 1) node = parent;
        ulong nextHash = node.Parent?.References[node.Index + 1].SortKey ?? 0;
        cursor = nextHash == 0 ? 0 : (((nextHash * Fingerprints) + fingerprint) * MaxPasses) + restarts;
        return new ItemRange(this, start, CountItemsBefore(last) + last.Count - start);
    }

    /// <summary>Inserts an item, whose bytes must not be part of this tree.</summary>
    /// <param name="position">The position of the new item.</param>
    /// <param name="item">The item.</param>
    /// <param name="hasHighestKey">Whether the item's sort key is known to be above all others.</param>
    public void Insert(ItemPosition position, scoped Item item, bool hasHighestKey = false)
    {
        (TreeNode leaf, int offset) = position;
        Meter.Add(LookupCost);
        Meter.AddCopy(leaf.Length - offset + item.EncodedLength);
        bool isAppended = offset == leaf.Length && (Order is not ItemOrder.Hash || hasHighestKey);
        item.WriteTo(leaf.Splice(offset, 0, item.EncodedLength));
        AddToCounts(leaf, 1);
        SplitIfFull(leaf, isAppended ? offset : null);
    }

    /// <summary>Replaces an item with one that has the same sort key, and is not part of this tree.</summary>
    public void Replace(ItemPosition position, scoped in Item item)
    {
        (TreeNode leaf, int offset) = position;
        int oldLength = Item.Skip(leaf.Bytes, offset, out _) - offset;
        int length = item.EncodedLength;
        item.WriteTo(leaf.Splice(offset, oldLength, length));
        if (length > oldLength) SplitIfFull(leaf);
    }

    /// <summary>Removes up to <paramref name="count"/> items from one leaf, and returns how many it removed.</summary>
    public int Remove(ItemPosition position, int count = 1)
    {
        (TreeNode leaf, int end) = position;
        int removed = 0;
        for (; removed < count && end < leaf.Length; removed++) Item.Read(leaf.Bytes, ref end);
        leaf.Splice(position.Offset, end - position.Offset, 0);
        AddToCounts(leaf, -removed);
        for (TreeNode node = leaf; node.Parent is { } parent && TryMerge(node, parent);) node = parent;
        while (!Root.IsLeaf && Root.Children.Count <= 1)
        {
            editor.Free(Root);
            Root.Discard();
            Root = Root.Children.Count == 0 ? new TreeNode(level: 0, editor.Heap) : GetChild(Root, 0);
            Root.Parent = null;
        }

        return removed;
    }

    /// <summary>Removes the items with the ranks from <paramref name="start"/> on, which must exist.</summary>
    public void RemoveRange(int start, int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, Count - start);
        while (count > 0) count -= Remove(Seek(start), count);
    }

    /// <summary>Rebuilds a tree that has never been stored, so that its leaves are as full as possible.</summary>
    public void FillLeaves()
    {
        TreeNode old = Root;
        Root = new TreeNode(level: 0, editor.Heap);
        MoveItemsToEnd(old);
    }

    public TreeNode GetChild(TreeNode branch, int index)
    {
        TreeNode child = branch.Children[index] ??= Load(branch.References[index], branch.Level - 1);
        child.Parent = branch;
        return child;
    }

    private static void AddToCounts(TreeNode leaf, int count)
    {
        for (TreeNode? node = leaf; node is not null; node = node.Parent) node.Count += count;
    }

    private static int CountItemsBefore(TreeNode node)
    {
        int count = 0;
        for (; node.Parent is { } parent; node = parent)
        {
            for (int i = node.Index - 1; i >= 0; i--) count += parent.GetChildCount(i);
        }

        return count;
    }

    private static bool IsFull(TreeNode node) => node is { IsLeaf: true, Parent: null }
        ? ExceedsRootLeaf(node)
        : node is { Length: > ExtentAllocator.PageLength, Count: > 1 };

    private static bool ExceedsRootLeaf(TreeNode leaf) => leaf
        is { Length: > MaxRootLeafLength, Count: > MaxLargeRootItems }
        or { Length: > MaxLargeRootLength, Count: > 1 };

    private TreeNode Load(NodeReference reference, int level)
    {
        TreeNode node = editor.Load(reference, level);
        if (node is not { IsLeaf: true, Length: <= MaxReloadedLength }) return node;
        _loadedLeaves.Add(node);
        _loadedLeafBytes += Math.Max(node.Length, ExtentAllocator.PageLength);
        return node;
    }

    // Drops the unchanged leaves if there are too many, and returns the root.
    private TreeNode StartLookup()
    {
        Meter.Add(LookupCost);
        if (_loadedLeafBytes <= editor.Heap.UncountedBytes / LoadedLeavesDivisor) return Root;
        _loadedLeaves.ForEach(Unload);
        _loadedLeaves.Clear();
        _loadedLeafBytes = 0;
        return Root;
    }

    private void MoveItemsToEnd(TreeNode node)
    {
        for (int i = 0; !node.IsLeaf && i < node.Children.Count; i++)
        {
            MoveItemsToEnd(node.Children[i]!);
            node.Children[i] = null;
        }

        if (node.IsLeaf && Order is ItemOrder.Hash) SortByHash(node);
        ulong previousKey = 0;
        for (int next = 0; node.IsLeaf && next < node.Length;)
        {
            var item = Item.Read(node.Bytes, ref next);
            ulong sortKey = GetSortKey(item);
            Insert(Seek(Count), item, hasHighestKey: sortKey > previousKey);
            previousKey = sortKey;
        }

        node.Discard();
    }

    private Item GetFirstItem(TreeNode node)
    {
        while (!node.IsLeaf) node = GetChild(node, 0);
        return new ItemPosition(node, 0).Item;
    }

    // Returns the position of the item with a name, or the leaf's length if there is none.
    private int FindInLeaf(TreeNode leaf, ReadOnlySpan<byte> name)
    {
        ReadOnlySpan<byte> items = leaf.Bytes;
        bool hasManyItems = leaf is { Count: > MaxDecodedItems, Length: <= LeafIndex.MaxLeafLength };
        if (hasManyItems && leaf.CountLookup() is { } index)
        {
            Meter.Add((SkipCost * MaxDecodedItems) + name.Length);
            return LeafIndex.Find(index, items, name);
        }

        // A vectorized search of the leaf's bytes rules a missing name out much faster than decoding many items.
        Meter.Add(((long)SkipCost * leaf.Count) + name.Length);
        if (hasManyItems && name.Length <= MaxSearchedLength && items.IndexOf(name) < 0) return items.Length;
        int offset = 0;
        while ((uint)offset < (uint)items.Length)
        {
            // Names often share their start, so the last byte rules most of them out.
            int next = Item.Skip(items, offset, out (int Start, int Length) each);
            ReadOnlySpan<byte> stored = items.Slice(each.Start, each.Length);
            bool mayMatch = stored.Length == name.Length && (name.IsEmpty || stored[^1] == name[^1]);
            if (mayMatch && stored.SequenceEqual(name)) break;
            offset = next;
        }

        return offset;
    }

    // Returns the leaf that has a name if any leaf does.
    private TreeNode FindLeaf(ReadOnlySpan<byte> name)
    {
        if (Order is ItemOrder.Hash) return FindLeaf(editor.GetHash(name));
        TreeNode leaf = Seek(0).Leaf;
        for (int rank = leaf.Count; rank < Count && FindInLeaf(leaf, name) == leaf.Length; rank += leaf.Count)
        {
            leaf = Seek(rank).Leaf;
        }

        return leaf;
    }

    private TreeNode FindLeaf(ulong hash)
    {
        TreeNode node = StartLookup();
        while (!node.IsLeaf)
        {
            ReadOnlySpan<NodeReference> references = node.References;
            int index = 1;
            while (index < references.Length && references[index].SortKey <= hash) index++;
            node = GetChild(node, index - 1);
        }

        return node;
    }

    private ulong GetSortKey(Item item) => Order switch
    {
        ItemOrder.Hash => editor.GetHash(item.Name),
        ItemOrder.Score => ScoreBound.ToSortKey(item.Score),
        _ => 0,
    };

    // Splits a full node in the middle, or at the given offset. Splitting before an appended item leaves full leaves
    // behind when a list or a sorted set grows at its end.
    private void SplitIfFull(TreeNode node, int? offset = null)
    {
        if (!IsFull(node)) return;
        int start = node.IsLeaf ? offset ?? FindMiddle(node) : node.Children.Count / 2 * NodeReference.Size;
        if (start == 0) return;

        var right = new TreeNode(node.Level, editor.Heap);
        if (node.Parent is null)
        {
            Root = new TreeNode(node.Level + 1, editor.Heap) { Count = node.Count };
            Root.InsertChild(0, 0, node);
        }

        node.MoveTail(start, right);
        ulong sortKey = right.IsLeaf ? GetSortKey(GetFirstItem(right)) : right.References[0].SortKey;
        TreeNode parent = node.Parent!;
        parent.InsertChild(node.Index + 1, sortKey, right);
        SplitIfFull(parent);
        SplitIfFull(node);
        SplitIfFull(right);
    }

    // Returns the offset of the item nearest to the middle at which a leaf can be split, or 0 if there is none. Items
    // with the same hash stay together, so that a lookup needs only one leaf.
    private int FindMiddle(TreeNode leaf)
    {
        if (Order is ItemOrder.Hash) SortByHash(leaf);
        int middle = leaf.Length / 2;
        int best = 0;
        ulong previousKey = 0;
        for (int next = 0; next < leaf.Length;)
        {
            int offset = next;
            ulong sortKey = GetSortKey(Item.Read(leaf.Bytes, ref next));
            bool canSplit = Order is not ItemOrder.Hash || sortKey != previousKey;
            if (canSplit && (best == 0 || Math.Abs(offset - middle) < Math.Abs(best - middle))) best = offset;
            previousKey = sortKey;
        }

        return best;
    }

    private void SortByHash(TreeNode leaf)
    {
        editor.Heap.Add(leaf.Length);
        byte[] items = leaf.Bytes.ToArray();
        ulong[] hashes = new ulong[leaf.Count];
        var ranges = new Range[leaf.Count];
        for (int i = 0, next = 0; i < ranges.Length; i++)
        {
            int start = next;
            hashes[i] = GetSortKey(Item.Read(items, ref next));
            ranges[i] = start..next;
        }

        Array.Sort(hashes, ranges);
        Span<byte> rest = leaf.Splice(0, items.Length, items.Length);
        foreach (Range range in ranges)
        {
            ReadOnlySpan<byte> item = items.AsSpan(range);
            item.CopyTo(rest);
            rest = rest[item.Length..];
        }

        editor.Heap.Add(-items.Length);
    }

    // Removes an empty node, or merges a small node with a sibling. Returns whether the parent has lost a child.
    private bool TryMerge(TreeNode node, TreeNode parent)
    {
        int index = node.Index;
        if (node.Count > 0)
        {
            if (!CanMergeIntoPrevious(parent, index) && !CanMergeIntoPrevious(parent, ++index)) return false;
            node = GetChild(parent, index);
            ulong sortKey = parent.References[index].SortKey;
            if (!node.IsLeaf) node.SetReference(0, node.References[0] with { SortKey = sortKey });
            node.MoveTail(0, GetChild(parent, index - 1));
        }

        parent.RemoveChild(index);
        editor.Free(node);
        node.Discard();
        return true;
    }

    private static bool CanMergeIntoPrevious(TreeNode parent, int index) => index > 0
        && index < parent.Children.Count
        && (long)parent.GetChildLength(index - 1) + parent.GetChildLength(index) <= ExtentAllocator.PageLength / 2;
}

/// <summary>The order of the items in an <see cref="ItemTree"/>, which determines their sort keys.</summary>
internal enum ItemOrder
{
    /// <summary>The caller chooses each item's position. All sort keys are 0.</summary>
    Position,

    /// <summary>Each leaf has a range of the names' hashes, and is not sorted within itself.</summary>
    Hash,

    /// <summary>Items are sorted by score, and then by name.</summary>
    Score,
}
