using System.Runtime.CompilerServices;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>
/// A hash, or a set, whose members are fields with empty values. Changes take effect with <see cref="Commit"/>.
/// </summary>
/// <inheritdoc cref="CollectionEditor" path="/remarks"/>
/// <param name="editor">The stored fields.</param>
/// <param name="now">The Unix time in milliseconds. Fields that have expired by then count as missing.</param>
internal readonly struct HashCollection(CollectionEditor editor, long now = 0) : IStoredCollection
{
    /// <summary>The number of fields, which is 0 for a missing key.</summary>
    public int Count => Math.Max(editor.Items.Count - Expirations.CountExpired(now), 0);

    public long Now => now;

    /// <inheritdoc/>
    public HeapAccount Heap => editor.Heap;

    /// <summary>All fields. Those of a small collection are in the order of their insertion.</summary>
    public ItemRange All => new(editor.Items, 0, editor.Items.Count) { Now = now, LiveCount = Count };

    private ExpirationIndex Expirations => new(editor.Index);

    /// <summary>Returns the field at a position, which counts the expired fields too.</summary>
    public Item this[int index] => editor.Items.Seek(index).Item;

    /// <inheritdoc cref="CollectionEditor.Open"/>
    public static HashCollection Open(in Keyspace keyspace, ReadOnlySpan<byte> key, EntryType type, OpenMode mode)
    {
        var editor = CollectionEditor.Open(keyspace, key, type, mode);
        return new HashCollection(editor, editor.FieldTime);
    }

    public bool Contains(ReadOnlySpan<byte> field) => TryFind(field, out _);

    public bool TryFind(scoped ReadOnlySpan<byte> field, out Item item)
    {
        bool isLive = editor.Items.TryFind(field, out ItemPosition position) && !position.Item.HasExpired(now);
        item = isLive ? position.Item : default;
        return isLive;
    }

    public bool TryGet(scoped ReadOnlySpan<byte> field, out ReadOnlySpan<byte> value)
    {
        bool isFound = TryFind(field, out Item item);
        value = item.Value;
        return isFound;
    }

    /// <summary>Adds or replaces a field, with its <see cref="Item.ExpiresAt"/>. Returns true if it is new.</summary>
    public bool Set(ReadOnlySpan<byte> field, ReadOnlySpan<byte> value = default, long expiresAt = 0)
    {
        bool isStored = editor.Items.TryFind(field, out ItemPosition position);
        long previous = isStored && editor.Index.Count > 0 ? GetExpiresAt(position) : 0;
        var item = new Item(field, value, expiresAt);
        if (isStored) editor.Items.Replace(position, item);
        else editor.Items.Insert(position, item);
        if (previous != expiresAt) Expirations.Move(field, previous, expiresAt);
        return !isStored || !IsLive(previous);
    }

    /// <summary>Changes the <see cref="Item.ExpiresAt"/> of a field. Returns false if the field is missing.</summary>
    public bool TrySetExpiration(ReadOnlySpan<byte> field, long expiresAt)
    {
        if (!TryGet(field, out ReadOnlySpan<byte> value)) return false;
        Heap.Add(value.Length);
        Set(field, ByteArrays.Copy(value), expiresAt);
        Heap.Add(-value.Length);
        return true;
    }

    /// <summary>Removes a field, and returns whether it existed.</summary>
    public bool Remove(ReadOnlySpan<byte> field)
    {
        if (!editor.Items.TryFind(field, out ItemPosition position)) return false;
        long expiresAt = position.Item.ExpiresAt;
        editor.Items.Remove(position);
        Expirations.Move(field, expiresAt, to: 0);
        return IsLive(expiresAt);
    }

    /// <summary>Frees up to <paramref name="maxCount"/> expired fields, and returns whether there was one.</summary>
    public bool RemoveExpired(int maxCount)
    {
        int count = Math.Min(Expirations.CountExpired(now), maxCount);
        for (int i = 0; i < count; i++)
        {
            int indexed = editor.Index.Count;
            Remove(editor.Index.Seek(0).Item.Name.ToArray());
            if (editor.Index.Count == indexed) throw CollectionErrors.Malformed();
        }

        return count > 0;
    }

    /// <inheritdoc cref="CollectionEditor.ScheduleExpiration"/>
    public void ScheduleExpiration() => editor.ScheduleExpiration();

    /// <summary>Returns the positions of random fields that have not expired.</summary>
    /// <param name="pick">Returns random indexes below a number.</param>
    public int[] PickPositions(Func<int, int[]> pick)
    {
        const int MaxAttempts = 4;
        if (Count == editor.Items.Count) return pick(Count);

        // Few fields are expired at a time, so trying again usually avoids reading the whole hash.
        HashCollection hash = this;
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            int[] picked = pick(editor.Items.Count);
            if (!picked.Any(each => hash[each].HasExpired(hash.Now))) return picked;
        }

        Heap.Add((long)Count * sizeof(int));
        List<int> positions = new(Count);
        int position = 0;
        foreach (Item item in new ItemRange(editor.Items, 0, editor.Items.Count))
        {
            if (!item.HasExpired(now)) positions.Add(position);
            position++;
        }

        if (positions.Count != Count) throw CollectionErrors.Malformed();
        return Array.ConvertAll(pick(Count), index => positions[index]);
    }

    /// <summary>
    /// Returns the next fields of a scan. A scan from cursor 0 to cursor 0 returns every field that exists throughout.
    /// </summary>
    /// <param name="cursor">The position of the scan. The next position is below 2^52.</param>
    /// <param name="minCount">The number of fields to return if that many are left.</param>
    public ItemRange Scan(scoped ref ulong cursor, int minCount) =>
        editor.Items.Scan(ref cursor, minCount) with { Now = now };

    /// <inheritdoc/>
    public string? Commit()
    {
        // The key disappears with its last live field.
        if (editor.Index.Count > 0 && Count == 0) editor.Clear();
        return editor.Commit();
    }

    public void Dispose() => editor.Dispose();

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static long GetExpiresAt(ItemPosition position) => position.Item.ExpiresAt;

    private bool IsLive(long expiresAt) => expiresAt == 0 || expiresAt > now;
}
