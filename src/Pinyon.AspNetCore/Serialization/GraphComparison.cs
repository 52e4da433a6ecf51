using System.Collections;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// One comparison of a value with its deserialized copy. The methods that compare return a part that the copy
/// lacks, or null if there is none.
/// </summary>
/// <param name="root">The plan for the value's declared type.</param>
/// <param name="bytes">The serialized value.</param>
internal sealed class GraphComparison(ComparedType root, ReadOnlyMemory<byte> bytes)
{
    private static readonly LostPart Contents = new("its contents", LossCause.Altered);

    /// <summary>The objects of the original that contain the part that is being compared.</summary>
    private readonly List<object> _ancestors = [];

    /// <summary>The objects of the original that have been compared with a part of the copy.</summary>
    private readonly List<object> _compared = [];

    /// <summary>The references that are not serialized, and that lead to objects other than ancestors.</summary>
    private List<(ComparedMember Member, object? Expected, object? Actual)>? _references;

    /// <summary>The objects that are equal or still being compared, in the parts that can have cycles.</summary>
    private HashSet<ObjectPair>? _visited;

    private object? _rootCopy;

    /// <summary>Whether the copy lacks a reference to an independent object, which is no loss for a hit.</summary>
    private bool _lacksReference;

    /// <summary>Whether an item was serialized that the comparison could not see.</summary>
    private bool _hasUnprovenItem;

    /// <summary>Whether a lazy sequence of the original now returns other items than were serialized.</summary>
    public bool HasConsumedSequence { get; private set; }

    /// <summary>A lazy sequence of the original that now returns fewer items, or null.</summary>
    public LostPart? ExhaustedSequence { get; private set; }

    private bool? HasSameJson => field ??= root.Contract is { } contract
        && JsonSerializer.SerializeToUtf8Bytes(_rootCopy, contract).AsSpan().SequenceEqual(bytes.Span);

    /// <exception cref="InsufficientExecutionStackException">The value is nested too deeply.</exception>
    public LostPart? FindLostPart(object? original, object? copy)
    {
        _rootCopy = copy;
        LostPart? lost = Compare(original, copy, root, Contents) ?? FindLostReference();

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

    private static bool IsEmpty(object? value) => value is null or ICollection { Count: 0 };

    private LostPart? Compare(object? original, object? copy, ComparedType declared, LostPart part)
    {
        if (ReferenceEquals(original, copy)) return null;
        if (original is null) return part;
        if (copy is null) return _ancestors.Contains(original, ReferenceEqualityComparer.Instance) ? null : part;

        ComparedType actual = declared.IsScalar ? declared : declared.ForTypeOf(copy);
        if (actual.IsScalar) return Scalars.AreEqual(original, copy) ? null : declared.DescribeLoss(part);

        var pair = new ObjectPair(original, copy);
        if (declared.MayHaveCycles && !(_visited ??= []).Add(pair)) return null;

        RuntimeHelpers.EnsureSufficientExecutionStack();
        _ancestors.Add(original);
        _compared.Add(original);
        LostPart? lost = declared.IsCollection || (declared.Contract is null && actual.IsCollection)
            ? CompareCollections(original, copy, declared, part)
            : CompareObjects(original, copy, actual);
        _ancestors.RemoveAt(_ancestors.Count - 1);
        if (lost is not null) _visited?.Remove(pair);
        return lost;
    }

    private LostPart? CompareObjects(object original, object copy, ComparedType type)
    {
        if (original.GetType() != type.Type && GetTypeWithoutProxy(original) != type.Type)
        {
            return new LostPart($"the derived type {original.GetType().Name}", LossCause.DerivedType);
        }

        if (type.HasHiddenState) return original.Equals(copy) ? null : new LostPart(type.Type.Name, LossCause.Altered);
        return CompareMembers(original, copy, type);
    }

    private LostPart? CompareMembers(object original, object copy, ComparedType type)
    {
        foreach (ComparedMember reference in type.References)
        {
            if (!reference.TryGet(original, out object? expected)) continue;
            if (reference.TryGet(copy, out object? actual)) AddReference(reference, expected, actual);
        }

        foreach (ComparedMember member in type.Members)
        {
            if (!member.TryGet(original, out object? expected)) continue;
            if (!member.TryGet(copy, out object? actual)) return member.Loss;
            if (member.IsReference(expected) && member.IsReference(actual))
            {
                AddReference(member, expected, actual);
                continue;
            }

            if (Compare(expected, actual, member.Plan, member.Loss) is not { } lost) continue;

            bool isData = member.IsStored
                ? !IsComputedOnDemand(original, copy, type, member, expected, actual)
                : !ChangesByItself(original, member, expected);
            bool isCoveredByEquals = member.IsInternalDetail && type.DefinesEquality && original.Equals(copy);
            if (!isData || isCoveredByEquals) continue;

            // A member that is not restored at all explains every loss inside it.
            return member.Loss.Cause is LossCause.Altered ? lost : member.Loss;
        }

        return null;
    }

    private void AddReference(ComparedMember member, object? expected, object? actual)
    {
        _lacksReference |= IsEmpty(actual) && !IsEmpty(expected);
        if (expected is null || _ancestors.Contains(expected, ReferenceEqualityComparer.Instance)) return;
        if (member.GetReferencedObjects(expected).Any()) (_references ??= []).Add((member, expected, actual));
    }

    // A reference may be missing if its objects are elsewhere in the copy, which is known only at the end. Any other
    // reference is data, which the copy's constructor or setters must have created again.
    private LostPart? FindLostReference()
    {
        if (_references is null) return null;
        var copied = new HashSet<object>(_compared, ReferenceEqualityComparer.Instance);

        // Comparing a reference can add further ones.
        for (int i = 0; i < _references.Count; i++)
        {
            (ComparedMember member, object? expected, object? actual) = _references[i];
            if (member.GetReferencedObjects(expected).All(copied.Contains)) continue;
            if (Compare(expected, actual, member.Plan, member.Loss) is not null) return member.Loss;
        }

        return null;
    }

    // A property such as an age differs between two reads of the original too.
    private bool ChangesByItself(object original, ComparedMember member, object? expected) =>
        member.TryGet(original, out object? again) && Compare(expected, again, member.Plan, member.Loss) is not null;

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
        if (Compare(newExpected, newActual, member.Plan, member.Loss) is null) return true;

        type.ReadProperties(copy);
        return member.TryGet(copy, out object? again) && !IsUnchanged(newActual, again);
    }

    // A collection that is declared as an interface or a base class may become another collection of the same items.
    private LostPart? CompareCollections(object original, object copy, ComparedType declared, LostPart part)
    {
        ComparedType originalType = declared.ForTypeOf(original);
        ComparedType copyType = declared.ForTypeOf(copy);
        bool isSameType = originalType.Type == copyType.Type;
        if (!isSameType && declared.Type == typeof(object)) return declared.DescribeLoss(part);

        LostPart? lost = isSameType
            ? CompareMembers(original, copy, originalType)
            : originalType.Members.FirstOrDefault()?.Loss;
        if (lost is not null) return lost;

        object? comparer = originalType.Comparers.FindCustom(original);
        object? copiedComparer = copyType.Comparers.FindCustom(copy);
        if (!Equals(comparer, copiedComparer) && Compare(comparer, copiedComparer, declared.Unknown, part) is not null)
        {
            return new LostPart($"the comparer of {part.Name}", LossCause.Comparer);
        }

        ComparedType itemType = (declared.IsCollection ? declared : copyType).ItemPlan;
        if (original is IDictionary entries && copy is IDictionary copiedEntries)
        {
            return CompareEntries(entries, copiedEntries, itemType, part);
        }

        if (originalType.GetItems(original) is not { } items || copyType.GetItems(copy) is not { } copies)
        {
            return isSameType && declared.Method is not CopyMethod.Omitted ? null : part;
        }

        bool isLazy = declared.MayBeLazy && !originalType.HasCount;
        if (!isLazy) return CompareItems(items, copies, itemType, !copyType.IsOrderedByHash, part);
        if (declared.Method is CopyMethod.Omitted) return isSameType ? null : part;

        // A sequence that the copy computes too has no data of its own.
        return !copyType.HasCount && HasSameJson is true ? null : CompareLazyItems(items, copies, itemType, part);
    }

    private LostPart? CompareEntries(IDictionary original, IDictionary copy, ComparedType valueType, LostPart part)
    {
        if (original.Count != copy.Count) return part;
        foreach (DictionaryEntry entry in original)
        {
            if (!copy.Contains(entry.Key)) return part;
            if (Compare(entry.Value, copy[entry.Key], valueType, part) is { } lost) return lost;
        }

        return null;
    }

    private LostPart? CompareItems(
        IEnumerable original, IEnumerable copy, ComparedType type, bool isPaired, LostPart part)
    {
        using IEnumerator<object?> copies = copy.Cast<object?>().GetEnumerator();
        foreach (object? item in original)
        {
            if (!copies.MoveNext()) return part;
            if (CompareItem(item, copies.Current, type, isPaired, part) is { } lost) return lost;
        }

        return copies.MoveNext() ? part : null;
    }

    // The second enumeration of a lazy sequence can return other items than the first, or fewer.
    private LostPart? CompareLazyItems(IEnumerable original, IEnumerable copy, ComparedType type, LostPart part)
    {
        using IEnumerator<object?> items = original.Cast<object?>().GetEnumerator();
        using IEnumerator<object?> copies = copy.Cast<object?>().GetEnumerator();
        while (LazySequence.TryMoveNext(items))
        {
            bool hasCopy = copies.MoveNext();
            if (hasCopy && Compare(items.Current, copies.Current, type, part) is null) continue;

            HasConsumedSequence = true;
            if (!hasCopy) return IsShownByJson(type) ? null : part;
            if (IsShownByJson(type)) continue;
            if (CompareItem(items.Current, copies.Current, type, isPaired: false, part) is { } lost) return lost;
        }

        if (!copies.MoveNext()) return null;

        HasConsumedSequence = true;
        ExhaustedSequence = part;
        _hasUnprovenItem |= !IsShownByJson(type);
        return null;
    }

    private bool IsShownByJson(ComparedType itemType) => itemType.IsScalar && HasSameJson is true;

    // An item that cannot be paired by position is compared with a new copy of its own, if JSON can make one.
    private LostPart? CompareItem(object? item, object? copy, ComparedType type, bool isPaired, LostPart part)
    {
        if (!isPaired && type.Contract is { } contract) copy = RoundTrip(item, contract);
        return Compare(item, copy, type, part);
    }

    private readonly record struct ObjectPair(object Original, object Copy)
    {
        public bool Equals(ObjectPair other) =>
            ReferenceEquals(Original, other.Original) && ReferenceEquals(Copy, other.Copy);

        public override int GetHashCode() => RuntimeHelpers.GetHashCode(Original);
    }
}
