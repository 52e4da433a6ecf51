using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>A list. Indexes count from 0 and must be in range. Changes take effect with <see cref="Commit"/>.</summary>
/// <inheritdoc cref="CollectionEditor" path="/remarks"/>
internal readonly struct ListCollection(CollectionEditor editor) : IStoredCollection
{
    /// <summary>The number of elements, which is 0 for a missing key.</summary>
    public int Count => editor.Items.Count;

    /// <inheritdoc/>
    public HeapAccount Heap => editor.Heap;

    public ReadOnlySpan<byte> this[int index] => editor.Items.Seek(index).Item.Name;

    /// <inheritdoc cref="CollectionEditor.Open"/>
    public static ListCollection Open(in Keyspace keyspace, ReadOnlySpan<byte> key, OpenMode mode) =>
        new(CollectionEditor.Open(keyspace, key, EntryType.List, mode));

    /// <summary>Returns the elements from an index on, toward the tail or, if reversed, toward the head.</summary>
    public ItemRange GetRange(int start, int count, bool isReversed = false) =>
        new(editor.Items, start, count, isReversed);

    /// <summary>Inserts an element before an index, or appends it if the index is <see cref="Count"/>.</summary>
    public void Insert(int index, ReadOnlySpan<byte> element) =>
        editor.Items.Insert(editor.Items.Seek(index), new Item(element));

    public void Replace(int index, ReadOnlySpan<byte> element) =>
        editor.Items.Replace(editor.Items.Seek(index), new Item(element));

    public void RemoveRange(int start, int count) => editor.Items.RemoveRange(start, count);

    /// <summary>Removes the elements that equal a given one, and returns how many it removed.</summary>
    /// <param name="element">The element to remove.</param>
    /// <param name="maxCount">The most elements to remove.</param>
    /// <param name="fromTail">Whether to start at the tail instead of the head.</param>
    public int Remove(ReadOnlySpan<byte> element, long maxCount, bool fromTail)
    {
        int removed = 0;
        for (int retained = 0; removed < maxCount; removed++)
        {
            foreach (Item item in GetRange(GetIndex(retained, fromTail), Count - retained, fromTail))
            {
                if (item.Name.SequenceEqual(element)) break;
                retained++;
            }

            if (retained == Count) break;
            RemoveRange(GetIndex(retained, fromTail), 1);
        }

        return removed;
    }

    /// <inheritdoc/>
    public string? Commit() => editor.Commit();

    public void Dispose() => editor.Dispose();

    private int GetIndex(int distance, bool fromTail) => fromTail ? Count - 1 - distance : distance;
}
