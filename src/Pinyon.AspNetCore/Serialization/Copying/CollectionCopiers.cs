using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Serialization.Copying;

// Each class copies one collection. TDeclared is that collection, or an interface for which JSON creates it.

/// <summary>The base of the copiers whose collections hold their items in one array.</summary>
internal abstract class SequenceCopier<TDeclared, TItem>(PartCopier<TItem> items) : PartCopier<TDeclared?>
    where TDeclared : class
{
    private readonly bool _sharesItems = items is IImmutablePart;

    protected static long GetArrayBytes(int length) => CopyCheck.ArrayBytes + ((long)length * Unsafe.SizeOf<TItem>());

    protected void CopyItems(ReadOnlySpan<TItem> source, Span<TItem> target, CopyCheck? check)
    {
        if (_sharesItems && check is null)
        {
            source.CopyTo(target);
            return;
        }

        for (int i = 0; i < source.Length; i++) target[i] = items.Copy(source[i], check);
        check?.Leave();
    }
}

internal sealed class ArrayCopier<TItem>(PartCopier<TItem> items) : SequenceCopier<TItem[], TItem>(items)
{
    public override TItem[]? Copy(TItem[]? value, CopyCheck? check)
    {
        if (value is null) return null;
        if (check?.TryEnter(value.GetType() == typeof(TItem[]), GetArrayBytes(value.Length)) is false) return null;

        var copy = new TItem[value.Length];
        CopyItems(value, copy, check);
        return copy;
    }
}

internal sealed class ListCopier<TDeclared, TItem>(PartCopier<TItem> items) : SequenceCopier<TDeclared, TItem>(items)
    where TDeclared : class
{
    private const int ListBytes = 32;

    public override TDeclared? Copy(TDeclared? value, CopyCheck? check)
    {
        if (value is null) return null;

        // An application's array behind an interface becomes a list, as it does in JSON.
        bool isArray = check is { IsOriginal: true } && value.GetType() == typeof(TItem[]) && value is not byte[];
        if (check is not null && !isArray && value.GetType() != typeof(List<TItem>)) return check.Fail<TDeclared>();

        ReadOnlySpan<TItem> source =
            isArray ? (TItem[])(object)value : CollectionsMarshal.AsSpan((List<TItem>)(object)value);
        if (check?.TryEnter(isExpected: true, ListBytes + GetArrayBytes(source.Length)) is false) return null;

        List<TItem> copy = new(source.Length);
        CollectionsMarshal.SetCount(copy, source.Length);
        CopyItems(source, CollectionsMarshal.AsSpan(copy), check);
        return (TDeclared)(object)copy;
    }
}

internal sealed class SetCopier<TDeclared, TItem>(PartCopier<TItem> items) : PartCopier<TDeclared?>
    where TDeclared : class
{
    public override TDeclared? Copy(TDeclared? value, CopyCheck? check)
    {
        if (value is null) return null;
        if (value.GetType() != typeof(HashSet<TItem>)) return check!.Fail<TDeclared>();

        var source = (HashSet<TItem>)(object)value;
        HashSet<TItem> copy = new(source.Count);
        long bytes = HashTableSize.Estimate<TItem>(copy.Capacity);
        if (check?.TryEnter(source.Comparer == EqualityComparer<TItem>.Default, bytes) is false) return null;

        foreach (TItem item in source) copy.Add(items.Copy(item, check));
        check?.Leave();
        return (TDeclared)(object)copy;
    }
}

internal sealed class DictionaryCopier<TDeclared, TKey, TValue>(PartCopier<TKey> keys, PartCopier<TValue> values)
    : PartCopier<TDeclared?>
    where TDeclared : class
    where TKey : notnull
{
    public override TDeclared? Copy(TDeclared? value, CopyCheck? check)
    {
        if (value is null) return null;
        if (value.GetType() != typeof(Dictionary<TKey, TValue>)) return check!.Fail<TDeclared>();

        var source = (Dictionary<TKey, TValue>)(object)value;
        Dictionary<TKey, TValue> copy = new(source.Count);
        long bytes = HashTableSize.Estimate<KeyValuePair<TKey, TValue>>(copy.Capacity);
        if (check?.TryEnter(source.Comparer == EqualityComparer<TKey>.Default, bytes) is false) return null;

        foreach ((TKey key, TValue item) in source) copy[keys.Copy(key, check)] = values.Copy(item, check);
        check?.Leave();
        return (TDeclared)(object)copy;
    }
}

/// <summary>Estimates the memory of a set or a dictionary, without the objects that it refers to.</summary>
file static class HashTableSize
{
    /// <summary>The collection's own object, and the headers of its two arrays.</summary>
    private const int FixedBytes = 80 + (2 * CopyCheck.ArrayBytes);

    /// <summary>An entry's bucket, hash code and link, and its padding.</summary>
    private const int BytesPerEntry = 16;

    public static long Estimate<TEntry>(int capacity) =>
        FixedBytes + ((long)capacity * (BytesPerEntry + Unsafe.SizeOf<TEntry>()));
}
