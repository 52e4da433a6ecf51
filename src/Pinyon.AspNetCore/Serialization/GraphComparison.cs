using System.Collections;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// One comparison of a value with its deserialized copy. The methods that compare return the name of a part that the
/// copy lacks, or null if there is none.
/// </summary>
/// <param name="root">The plan for the value's declared type.</param>
/// <param name="bytes">The serialized value.</param>
internal sealed class GraphComparison(ComparedType root, ReadOnlyMemory<byte> bytes)
{
    /// <summary>The objects of the original that contain the part that is being compared.</summary>
    private readonly List<object> _ancestors = [];

    /// <summary>The objects that are equal or still being compared, in the parts that can have cycles.</summary>
    private HashSet<ObjectPair>? _visited;

    private object? _rootCopy;

    /// <summary>Whether the copy lacks a reference to an independent object, which is no loss for a hit.</summary>
    private bool _lacksReference;

    /// <summary>Whether an item was serialized that the comparison could not see.</summary>
    private bool _hasUnprovenItem;

    /// <summary>Whether a lazy sequence of the original now returns other items than were serialized.</summary>
    public bool HasConsumedSequence { get; private set; }

    /// <summary>The name of a lazy sequence of the original that now returns fewer items, or null.</summary>
    public string? ExhaustedSequence { get; private set; }

    private bool? HasSameJson => field ??= root.Contract is { } contract
        && JsonSerializer.SerializeToUtf8Bytes(_rootCopy, contract).AsSpan().SequenceEqual(bytes.Span);

    /// <exception cref="InsufficientExecutionStackException">The value is nested too deeply.</exception>
    public string? FindLostPart(object? original, object? copy)
    {
        _rootCopy = copy;
        string? lost = Compare(original, copy, root, "its contents");

        // The copy must replace an exhausted original for the caller whose factory ran, so it may lack nothing.
        return lost ?? (_hasUnprovenItem || _lacksReference ? ExhaustedSequence : null);
    }

    private static object? RoundTrip(object? value, JsonTypeInfo contract) =>
        JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(value, contract), contract);

    // A proxy, such as an entity with lazy loading, stands for its base class.
    private static Type GetTypeWithoutProxy(object value) =>
        value.GetType().Assembly.IsDynamic ? value.GetType().BaseType! : value.GetType();

    private static bool IsUnchanged(object? before, object? after) =>
        ReferenceEquals(before, after) || (before is ValueType or string && before.Equals(after));

    private static bool IsMissing(ComparedMember member, object original, object copy) =>
        member.TryGet(original, out object? expected) && !IsEmpty(expected)
        && member.TryGet(copy, out object? actual) && IsEmpty(actual);

    private static bool IsEmpty(object? value) => value is null or ICollection { Count: 0 };

    private string? Compare(object? original, object? copy, ComparedType declared, string name)
    {
        if (ReferenceEquals(original, copy)) return null;
        if (original is null) return name;
        if (copy is null) return _ancestors.Contains(original, ReferenceEqualityComparer.Instance) ? null : name;

        ComparedType actual = declared.IsScalar ? declared : declared.ForTypeOf(copy);
        if (actual.IsScalar) return Scalars.AreEqual(original, copy) ? null : declared.DescribeLoss(name);

        var pair = new ObjectPair(original, copy);
        if (declared.MayHaveCycles && !(_visited ??= []).Add(pair)) return null;

        RuntimeHelpers.EnsureSufficientExecutionStack();
        _ancestors.Add(original);
        string? lost = declared.IsCollection || (declared.Contract is null && actual.IsCollection)
            ? CompareCollections(original, copy, declared, name)
            : CompareObjects(original, copy, actual);
        _ancestors.RemoveAt(_ancestors.Count - 1);
        if (lost is not null) _visited?.Remove(pair);
        return lost;
    }

    private string? CompareObjects(object original, object copy, ComparedType type)
    {
        if (original.GetType() != type.Type && GetTypeWithoutProxy(original) != type.Type)
        {
            return $"the derived type {original.GetType().Name}, which needs [JsonDerivedType] on its base type";
        }

        if (type.HasHiddenState) return original.Equals(copy) ? null : type.Type.Name;
        return CompareMembers(original, copy, type);
    }

    private string? CompareMembers(object original, object copy, ComparedType type)
    {
        foreach (ComparedMember reference in type.References)
        {
            _lacksReference = _lacksReference || IsMissing(reference, original, copy);
        }

        foreach (ComparedMember member in type.Members)
        {
            if (!member.TryGet(original, out object? expected)) continue;
            if (!member.TryGet(copy, out object? actual)) return member.Name;
            if (member.IsReference(expected) && member.IsReference(actual))
            {
                _lacksReference |= IsEmpty(actual) && !IsEmpty(expected);
                continue;
            }

            if (Compare(expected, actual, member.Plan, member.Name) is not { } lost) continue;

            bool isData = member.IsStored
                ? !IsComputedOnDemand(original, copy, type, member, expected, actual)
                : !ChangesByItself(original, member, expected);
            bool isCoveredByEquals = member.IsInternalDetail && type.DefinesEquality && original.Equals(copy);
            if (isData && !isCoveredByEquals) return lost;
        }

        return null;
    }

    // A property such as an age differs between two reads of the original too.
    private bool ChangesByItself(object original, ComparedMember member, object? expected) =>
        member.TryGet(original, out object? again) && Compare(expected, again, member.Plan, member.Name) is not null;

    // Returns true for a field that only remembers a getter's result or a hash code, or that counts reads. The other
    // getters of the original are not called, because they can load data.
    private bool IsComputedOnDemand(
        object original, object copy, ComparedType type, ComparedMember member, object? expected, object? actual)
    {
        member.Initialize(original);
        member.Initialize(copy);
        type.ReadProperties(copy);
        member.TryGet(original, out object? newExpected);
        member.TryGet(copy, out object? newActual);
        if (IsUnchanged(expected, newExpected) && IsUnchanged(actual, newActual)) return false;
        if (Compare(newExpected, newActual, member.Plan, member.Name) is null) return true;

        type.ReadProperties(copy);
        return member.TryGet(copy, out object? again) && !IsUnchanged(newActual, again);
    }

    // A collection that is declared as an interface or a base class may become another collection of the same items.
    private string? CompareCollections(object original, object copy, ComparedType declared, string name)
    {
        ComparedType originalType = declared.ForTypeOf(original);
        ComparedType copyType = declared.ForTypeOf(copy);
        bool isSameType = originalType.Type == copyType.Type;
        if (!isSameType && declared.Type == typeof(object)) return declared.DescribeLoss(name);

        string? lost = isSameType
            ? CompareMembers(original, copy, originalType)
            : originalType.Members.FirstOrDefault()?.Name;
        if (lost is not null) return lost;

        object? comparer = originalType.Comparers.FindCustom(original);
        object? copiedComparer = copyType.Comparers.FindCustom(copy);
        if (!Equals(comparer, copiedComparer) && Compare(comparer, copiedComparer, declared.Unknown, name) is not null)
        {
            return $"the comparer of {name}";
        }

        ComparedType itemType = (declared.IsCollection ? declared : copyType).ItemPlan;
        if (original is IDictionary entries && copy is IDictionary copiedEntries)
        {
            return CompareEntries(entries, copiedEntries, itemType, name);
        }

        if (originalType.GetItems(original) is not { } items || copyType.GetItems(copy) is not { } copies)
        {
            return isSameType && declared.Method is not CopyMethod.Omitted ? null : name;
        }

        bool isLazy = declared.MayBeLazy && !originalType.HasCount;
        if (!isLazy) return CompareItems(items, copies, itemType, !copyType.IsOrderedByHash, name);
        if (declared.Method is CopyMethod.Omitted) return isSameType ? null : name;

        // A sequence that the copy computes too has no data of its own.
        return !copyType.HasCount && HasSameJson is true ? null : CompareLazyItems(items, copies, itemType, name);
    }

    private string? CompareEntries(IDictionary original, IDictionary copy, ComparedType valueType, string name)
    {
        if (original.Count != copy.Count) return name;
        foreach (DictionaryEntry entry in original)
        {
            if (!copy.Contains(entry.Key)) return name;
            if (Compare(entry.Value, copy[entry.Key], valueType, name) is { } lost) return lost;
        }

        return null;
    }

    private string? CompareItems(IEnumerable original, IEnumerable copy, ComparedType type, bool isPaired, string name)
    {
        using IEnumerator<object?> copies = copy.Cast<object?>().GetEnumerator();
        foreach (object? item in original)
        {
            if (!copies.MoveNext()) return name;
            if (CompareItem(item, copies.Current, type, isPaired, name) is { } lost) return lost;
        }

        return copies.MoveNext() ? name : null;
    }

    // The second enumeration of a lazy sequence can return other items than the first, or fewer.
    private string? CompareLazyItems(IEnumerable original, IEnumerable copy, ComparedType type, string name)
    {
        using IEnumerator<object?> items = original.Cast<object?>().GetEnumerator();
        using IEnumerator<object?> copies = copy.Cast<object?>().GetEnumerator();
        while (LazySequence.TryMoveNext(items))
        {
            bool hasCopy = copies.MoveNext();
            if (hasCopy && Compare(items.Current, copies.Current, type, name) is null) continue;

            HasConsumedSequence = true;
            if (!hasCopy) return IsShownByJson(type) ? null : name;
            if (IsShownByJson(type)) continue;
            if (CompareItem(items.Current, copies.Current, type, isPaired: false, name) is { } lost) return lost;
        }

        if (!copies.MoveNext()) return null;

        HasConsumedSequence = true;
        ExhaustedSequence = name;
        _hasUnprovenItem |= !IsShownByJson(type);
        return null;
    }

    private bool IsShownByJson(ComparedType itemType) => itemType.IsScalar && HasSameJson is true;

    // An item that cannot be paired by position is compared with a new copy of its own, if JSON can make one.
    private string? CompareItem(object? item, object? copy, ComparedType type, bool isPaired, string name)
    {
        if (!isPaired && type.Contract is { } contract) copy = RoundTrip(item, contract);
        return Compare(item, copy, type, name);
    }

    private readonly record struct ObjectPair(object Original, object Copy)
    {
        public bool Equals(ObjectPair other) =>
            ReferenceEquals(Original, other.Original) && ReferenceEquals(Copy, other.Copy);

        public override int GetHashCode() => RuntimeHelpers.GetHashCode(Original);
    }
}
