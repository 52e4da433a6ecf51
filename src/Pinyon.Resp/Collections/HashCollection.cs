using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Collections;

/// <summary>
/// A hash, or a set, whose members are fields with empty values. Changes take effect with <see cref="Commit"/>.
/// </summary>
/// <inheritdoc cref="CollectionEditor" path="/remarks"/>
internal readonly struct HashCollection(CollectionEditor editor) : IStoredCollection
{
    /// <summary>The number of fields, which is 0 for a missing key.</summary>
    public int Count => editor.Items.Count;

    /// <inheritdoc/>
    public HeapAccount Heap => editor.Heap;

    /// <summary>All fields. Those of a small collection are in the order of their insertion.</summary>
    public ItemRange All => new(editor.Items, 0, Count);

    /// <summary>Returns the field at an index of <see cref="All"/>.</summary>
    public Item this[int index] => editor.Items.Seek(index).Item;

    /// <inheritdoc cref="CollectionEditor.Open"/>
    public static HashCollection Open(Keyspace keyspace, ReadOnlySpan<byte> key, EntryType type, OpenMode mode) =>
        new(CollectionEditor.Open(keyspace, key, type, mode));

    public bool Contains(ReadOnlySpan<byte> field) => editor.Items.TryFind(field, out _);

    public bool TryGet(scoped ReadOnlySpan<byte> field, out ReadOnlySpan<byte> value)
    {
        bool isFound = editor.Items.TryFind(field, out ItemPosition position);
        value = isFound ? position.Item.Value : default;
        return isFound;
    }

    /// <summary>Adds a field or changes its value. Returns true if the field is new.</summary>
    public bool Set(ReadOnlySpan<byte> field, ReadOnlySpan<byte> value = default)
    {
        bool isNew = !editor.Items.TryFind(field, out ItemPosition position);
        if (isNew) editor.Items.Insert(position, new Item(field, value));
        else editor.Items.Replace(position, new Item(field, value));
        return isNew;
    }

    /// <summary>Removes a field, and returns whether it existed.</summary>
    public bool Remove(ReadOnlySpan<byte> field) =>
        editor.Items.TryFind(field, out ItemPosition position) && editor.Items.Remove(position) == 1;

    /// <summary>
    /// Returns the next fields of a scan. A scan from cursor 0 to cursor 0 returns every field that exists throughout.
    /// </summary>
    /// <param name="cursor">The position of the scan. The next position is below 2^52.</param>
    /// <param name="minCount">The number of fields to return if that many are left.</param>
    public ItemRange Scan(scoped ref ulong cursor, int minCount) => editor.Items.Scan(ref cursor, minCount);

    /// <inheritdoc/>
    public string? Commit() => editor.Commit();

    public void Dispose() => editor.Dispose();
}
