using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Collections;

/// <summary>A list. Indexes count from 0 and must be in range. Changes take effect with <see cref="Commit"/>.</summary>
/// <inheritdoc cref="CollectionEditor" path="/remarks"/>
internal readonly struct ListCollection(CollectionEditor editor) : IStoredCollection
{
    /// <summary>The number of elements, which is 0 for a missing key.</summary>
    public int Count => editor.Items.Count;

    public ReadOnlySpan<byte> this[int index] => editor.Items.Seek(index).Item.Name;

    /// <inheritdoc cref="CollectionEditor.Open"/>
    public static ListCollection Open(Keyspace keyspace, ReadOnlySpan<byte> key, OpenMode mode) =>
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

    /// <inheritdoc/>
    public string? Commit() => editor.Commit();

    public void Dispose() => editor.Dispose();
}
