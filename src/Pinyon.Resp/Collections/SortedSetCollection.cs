using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>
/// A sorted set. Ranks count from 0 for the lowest score, and must be in range. Changes take effect with
/// <see cref="Commit"/>.
/// </summary>
/// <inheritdoc cref="CollectionEditor" path="/remarks"/>
internal readonly struct SortedSetCollection(CollectionEditor editor) : IStoredCollection
{
    /// <summary>The number of members above which a second tree finds their scores, instead of a search.</summary>
    private const int MaxUnindexedMembers = 128;

    /// <summary>The total length of several leaves above which a set with fewer members gets that tree too.</summary>
    private const int MaxUnindexedLength = 16 << 10;

    /// <summary>The number of members, which is 0 for a missing key.</summary>
    public int Count => editor.Items.Count;

    /// <inheritdoc/>
    public HeapAccount Heap => editor.Heap;

    private bool IsIndexed => editor.Index.Count > 0;

    public Item this[int rank] => editor.Items.Seek(rank).Item;

    /// <inheritdoc cref="CollectionEditor.Open"/>
    public static SortedSetCollection Open(in Keyspace keyspace, ReadOnlySpan<byte> key, OpenMode mode) =>
        new(CollectionEditor.Open(keyspace, key, EntryType.SortedSet, mode));

    /// <summary>Returns the members from a rank on, toward higher or, if reversed, toward lower ranks.</summary>
    public ItemRange GetRange(int start, int count, bool isReversed = false) =>
        new(editor.Items, start, count, isReversed);

    /// <summary>Returns a member's score, or null if the member is missing.</summary>
    public double? GetScore(ReadOnlySpan<byte> member)
    {
        ItemTree tree = IsIndexed ? editor.Index : editor.Items;
        return tree.TryFind(member, out ItemPosition position) ? position.Item.Score : null;
    }

    /// <summary>Returns the number of members before a point, which is the rank of the next member.</summary>
    public int GetRank(scoped in ScoreBound bound)
    {
        editor.Items.Seek(bound, out int rank);
        return rank;
    }

    /// <summary>Adds a member or changes its score, which must not be NaN. Returns true if the member is new.</summary>
    public bool Set(ReadOnlySpan<byte> member, double score)
    {
        bool isNew = !Remove(member);
        Insert(editor.Items.Seek(new ScoreBound(score, member, isAfterEqual: false), out _), member, score);
        return isNew;
    }

    /// <summary>Adds a new member that sorts after all others.</summary>
    public void Append(ReadOnlySpan<byte> member, double score) => Insert(editor.Items.Seek(Count), member, score);

    /// <summary>Removes a member, and returns whether it existed.</summary>
    public bool Remove(ReadOnlySpan<byte> member)
    {
        if (GetScore(member) is not { } score) return false;
        int rank = GetRank(new ScoreBound(score, member, isAfterEqual: false));
        if (rank == Count) throw CollectionErrors.Malformed();
        RemoveRange(rank, 1);
        return true;
    }

    public void RemoveRange(int start, int count)
    {
        foreach (Item item in GetRange(start, IsIndexed ? count : 0))
        {
            if (editor.Index.TryFind(item.Name, out ItemPosition position)) editor.Index.Remove(position);
        }

        editor.Items.RemoveRange(start, count);
    }

    /// <inheritdoc cref="HashCollection.Scan"/>
    public ItemRange Scan(scoped ref ulong cursor, int minCount)
    {
        if (IsIndexed) return editor.Index.Scan(ref cursor, minCount);
        cursor = 0;
        return GetRange(0, Count);
    }

    /// <inheritdoc/>
    public string? Commit() => editor.Commit();

    public void Dispose() => editor.Dispose();

    private void Insert(ItemPosition position, ReadOnlySpan<byte> member, double score)
    {
        Span<byte> value = stackalloc byte[sizeof(double)];
        BitConverter.TryWriteBytes(value, score);
        var item = new Item(member, value);
        editor.Items.Insert(position, item);
        if (IsIndexed)
        {
            AddToIndex(item);
        }
        else if (NeedsIndex())
        {
            foreach (Item each in GetRange(0, Count)) AddToIndex(each);
        }
    }

    private bool NeedsIndex()
    {
        TreeNode root = editor.Items.Root;
        long length = 0;
        for (int i = 0; !root.IsLeaf && i < root.Children.Count; i++) length += root.GetChildLength(i);
        return Count > MaxUnindexedMembers || length > MaxUnindexedLength;
    }

    private void AddToIndex(scoped Item item)
    {
        if (!editor.Index.TryFind(item.Name, out ItemPosition position)) editor.Index.Insert(position, item);
    }
}
