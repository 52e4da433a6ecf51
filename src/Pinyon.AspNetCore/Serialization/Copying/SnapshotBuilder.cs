using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Takes one <see cref="GraphSnapshot"/>, by a breadth-first search through the fields of a value.</summary>
/// <remarks>
/// Each object is shared, cloned, or refused. The search reads the fields of the clone, so that another thread cannot
/// change a reference after it has been recorded. A refusal throws a <see cref="LossyValueException"/>.
/// </remarks>
/// <param name="maxBytes">The most memory that the snapshot may retain.</param>
internal sealed class SnapshotBuilder(long maxBytes)
{
    private const int Shared = -1;
    private const int MaxNamedMembers = 8;

    /// <summary>The index in <see cref="_nodes"/> of each original object, or <see cref="Shared"/>.</summary>
    private readonly Dictionary<object, int> _indexes = new(ReferenceEqualityComparer.Instance);

    private readonly ImmutabilityChecker _checker = ImmutabilityChecker.CreateForGraph();
    private readonly ObjectSizeEstimator _sharedSizes = new();
    private readonly List<Node> _nodes = [];
    private readonly List<GraphSnapshot.Link> _links = [];

    /// <summary>The index of the object whose references are being visited, or -1 before the root.</summary>
    private int _current = -1;

    /// <summary>The estimated memory of the snapshot in bytes, with the immutable objects that it shares.</summary>
    public long Size { get; private set; }

    /// <summary>Returns the snapshot, or null if all callers can share the value itself.</summary>
    public GraphSnapshot? Build(object value, bool isUnboxedStruct)
    {
        if (_checker.IsImmutable(value, isUnboxedStruct))
        {
            Share(value);
            return null;
        }

        return RuntimeFeature.IsDynamicCodeSupported
            ? BuildMutable(value)
            : throw new LossyValueException(
                "Under native AOT, only an immutable object can be kept, so cache a type that survives serialization, "
                + "or seal an immutable type and mark it with [ImmutableObject(true)].");
    }

    /// <summary>Receives each reference of the current object from <see cref="SnapshotLayout"/>'s method.</summary>
    [RequiresDynamicCode("Emits a method for each type.")]
    public void Visit(ref object? reference, int slot)
    {
        if (reference is null) return;
        Node owner = _nodes[_current];
        int target = GetIndex(reference, owner.Layout.Slots[slot]);
        if (target == Shared) return;

        Count(Unsafe.SizeOf<GraphSnapshot.Link>());
        _links.Add(new(_current, GraphSnapshot.GetOffset(owner.Copy, ref reference), target));
        reference = _nodes[target].Copy;
    }

    [RequiresDynamicCode("Emits a method for each type.")]
    private GraphSnapshot? BuildMutable(object value)
    {
        // 1. Clone the objects. Each visit appends the objects that it finds.
        if (GetIndex(value, new ReferenceSlot([], typeof(object))) == Shared) return null;
        for (_current = 0; _current < _nodes.Count; _current++)
        {
            Node node = _nodes[_current];
            if (node.Layout.OpaqueSlot is { } slot) throw Refuse(CopyObstacle.Handle, slot.Type, slot);
            node.Layout.VisitReferences(node.Copy, this);
        }

        // 2. Find the hash tables that are invalid in a copy.
        List<(int, Action<object>)> collections = [];
        for (_current = 0; _current < _nodes.Count; _current++)
        {
            Node node = _nodes[_current];
            if (node.Layout.Hashed is not { } hashed || !HashedCollection.HasKey(node.Original, IsCopied)) continue;
            if (hashed.Rehash is null) throw Refuse(CopyObstacle.HashTable, node.Copy.GetType(), slot: null);
            if (collections.Count == 0 && FindRecordCycle() is { } record)
            {
                throw Refuse(CopyObstacle.RecordCycle, record, slot: null);
            }

            collections.Add((_current, hashed.Rehash));
        }

        // 3. Fail now if every hit would, such as for two keys that have become equal.
        var snapshot = new GraphSnapshot([.. _nodes.Select(node => node.Copy)], [.. _links], [.. collections]);
        if (collections.Count > 0) snapshot.Copy();
        return snapshot;
    }

    [RequiresDynamicCode("Emits a method for each type.")]
    private int GetIndex(object value, ReferenceSlot slot)
    {
        if (slot.IsInImmutableStruct || value is string) return Share(value);
        if (_indexes.TryGetValue(value, out int index)) return index;

        var layout = SnapshotLayout.Of(value.GetType());
        if (slot.IsComparer || SharedObjects.IsGlobal(value) || layout.IsSingleton(value))
        {
            return _indexes[value] = Shared;
        }

        bool isImmutable = slot.IsImmutableArray ? _checker.HasImmutableItems((Array)value) : IsImmutable(value);
        if (isImmutable) return _indexes[value] = Share(value);

        bool isService = slot.IsService || (slot.Type.IsInterface && layout.HidesData);
        CopyObstacle? obstacle = layout.Obstacle ?? (isService ? CopyObstacle.Service : null);
        if (obstacle is not null) throw Refuse(obstacle, value.GetType(), slot);

        Count(ObjectSizeEstimator.GetOwnSize(value) + IntPtr.Size);
        _nodes.Add(new Node(value, GraphSnapshot.Clone(value), layout, _current, slot));
        return _indexes[value] = _nodes.Count - 1;
    }

    private bool IsImmutable(object value) =>
        SharedObjects.IsPermanentJson(value) || _checker.IsImmutable(value, isUnboxedStruct: false);

    // A key that is not among the visited objects is a struct, which its enumerator has boxed.
    private bool IsCopied(object key) => _indexes.TryGetValue(key, out int index)
        ? index != Shared
        : !_checker.IsImmutable(key, isUnboxedStruct: key is ValueType);

    // The hash code of a record in a cycle of records overflows the stack, which would end the process. This is Kahn's
    // algorithm: it removes the records to which no other refers, until only cycles and their descendants remain.
    private Type? FindRecordCycle()
    {
        ILookup<int, int> targets = _links
            .Where(link => _nodes[link.Owner].Layout.HashesFields && _nodes[link.Target].Layout.HashesFields)
            .ToLookup(link => link.Owner, link => link.Target);
        Dictionary<int, int> referrers = new(targets.SelectMany(each => each).CountBy(index => index));
        Stack<int> removable = new(targets.Select(each => each.Key).Except(referrers.Keys));
        while (removable.TryPop(out int index))
        {
            foreach (int target in targets[index])
            {
                if (--referrers[target] == 0) removable.Push(target);
            }
        }

        return referrers.Where(each => each.Value > 0).Select(each => _nodes[each.Key].Copy.GetType()).FirstOrDefault();
    }

    private int Share(object value)
    {
        Count(_sharedSizes.Estimate(value, maxBytes - Size));
        return Shared;
    }

    private void Count(long bytes)
    {
        Size += bytes;
        if (Size <= maxBytes) return;
        throw new LossyValueException(
            $"The value takes more than {maxBytes} bytes of memory, so load fewer objects, or raise the size limit.");
    }

    // Names the members that lead from the root to a slot of the current object, or to that object itself.
    private LossyValueException Refuse(CopyObstacle obstacle, Type type, ReferenceSlot? slot)
    {
        List<ReferenceSlot> slots = slot is null ? [] : [slot];
        for (int index = _current; index >= 0; index = _nodes[index].Parent) slots.Add(_nodes[index].Slot);
        slots.Reverse();
        IEnumerable<FieldInfo> path = slots.SelectMany(each => each.Path);
        return new(obstacle.Describe([.. path.Where(IsNamed).TakeLast(MaxNamedMembers)], type));

        static bool IsNamed(FieldInfo field) => !field.DeclaringType!.IsFramework();
    }

    /// <summary>A cloned object, with the index and the slot of the object through which it was found.</summary>
    private readonly record struct Node(
        object Original, object Copy, SnapshotLayout Layout, int Parent, ReferenceSlot Slot);
}
