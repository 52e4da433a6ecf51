namespace Pinyon.Resp.Collections;

/// <summary>
/// Consecutive items of a collection, for <c>foreach</c>. Do not change the collection during the loop.
/// </summary>
/// <param name="tree">The collection's items.</param>
/// <param name="start">The rank of the item that is returned first.</param>
/// <param name="count">The number of items.</param>
/// <param name="isReversed">Whether the ranks descend from <paramref name="start"/>.</param>
internal ref struct ItemRange(ItemTree tree, int start, int count, bool isReversed = false)
{
    /// <summary>The work that a loop does for an item apart from its bytes, in the units of a meter.</summary>
    private const int ItemCost = 32;

    private TreeNode? _leaf;
    private int _offset;
    private int _returned;
    private int _liveReturned;

    public readonly int Count => count;

    /// <summary>The Unix time by which expired fields are skipped. <see cref="Count"/> includes them.</summary>
    public long Now { get; init; } = long.MinValue;

    /// <summary>
    /// The number of unexpired items according to the <see cref="ExpirationIndex"/>, or null. Callers size their
    /// replies by this number, so the loop throws if a malformed collection has more or fewer.
    /// </summary>
    public int? LiveCount { get; init; }

    public Item Current { get; private set; }

    public readonly ItemRange GetEnumerator() => this;

    public bool MoveNext()
    {
        while (MoveToNextStored())
        {
            if (Current.HasExpired(Now)) continue;
            if (++_liveReturned > LiveCount) throw CollectionErrors.Malformed();
            return true;
        }

        if (_liveReturned < LiveCount) throw CollectionErrors.Malformed();
        return false;
    }

    private bool MoveToNextStored()
    {
        if (_returned >= count) return false;
        if (isReversed || _leaf is null || _offset == _leaf.Length)
        {
            ItemPosition next = tree.Seek(isReversed ? start - _returned : start + _returned);
            if (_leaf != next.Leaf && _leaf is not null) ItemTree.Unload(_leaf);
            _leaf = next.Leaf;
            _offset = next.Offset;
        }

        Current = Item.Read(_leaf.Bytes, ref _offset);
        tree.Meter.Add(ItemCost + Current.Name.Length);
        tree.Meter.AddCopy(Current.Value.Length);
        _returned++;
        return true;
    }
}
