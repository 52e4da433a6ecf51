using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Describes the objects of one runtime type to a <see cref="SnapshotBuilder"/>.</summary>
internal sealed class SnapshotLayout
{
    private static readonly ConditionalWeakTable<Type, SnapshotLayout> Layouts = [];

    private readonly Type _type;
    private readonly FieldInfo[] _singletonFields;

    /// <summary>Visits the references of an object, or those of the array's item at an offset in bytes.</summary>
    private Action<object, nint, SnapshotBuilder>? _visit;

    [RequiresDynamicCode("Instantiates generic methods.")]
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A method that is trimmed never runs.")]
    private SnapshotLayout(Type type)
    {
        _type = type;
        _singletonFields = SharedObjects.GetSingletonFields(type);
        Slots = type.GetElementType() is { } item
            ? [.. GetSlots(item, [])]
            : [.. type.GetAllFields().SelectMany(field => GetSlots(field.FieldType, [field]))];
        OpaqueSlot = Array.Find(Slots, slot => slot.IsOpaque);
        Obstacle = CopyObstacle.Of(type);
        Hashed = HashedCollection.Of(type);
        HashesFields = type.GetMethod(nameof(GetHashCode), [])?.IsDefined(typeof(CompilerGeneratedAttribute)) is true;
        HidesData = !type.IsValueType && !type.IsAssignableTo(typeof(IEnumerable))
            && !ReferenceClassifier.HoldsData(type);
    }

    /// <summary>The references of an object or of an array's item, including those inside structs.</summary>
    public ReferenceSlot[] Slots { get; }

    /// <summary>A slot that cannot be copied, or null.</summary>
    public ReferenceSlot? OpaqueSlot { get; }

    /// <summary>The reason why no object of the type is copied, or null.</summary>
    public CopyObstacle? Obstacle { get; }

    /// <summary>The type's hash table if its keys can be copied objects, or else null.</summary>
    public HashedCollection? Hashed { get; }

    /// <summary>Whether the type is a record whose hash code combines those of its fields.</summary>
    public bool HashesFields { get; }

    /// <summary>Whether the type has no public data, so that it counts as a service behind an interface.</summary>
    public bool HidesData { get; }

    [RequiresDynamicCode("Instantiates generic methods.")]
    public static SnapshotLayout Of(Type type) => Layouts.GetValue(type, static key => new SnapshotLayout(key));

    public bool IsSingleton(object value)
    {
        foreach (FieldInfo field in _singletonFields)
        {
            if (field.GetValue(null) == value) return true;
        }

        return false;
    }

    /// <summary>Passes each reference in an object to <see cref="SnapshotBuilder.Visit"/>.</summary>
    [RequiresDynamicCode("Emits a method.")]
    public void VisitReferences(object target, SnapshotBuilder builder)
    {
        if (Slots.Length == 0) return;
        _visit ??= Emit();
        long count = (target as Array)?.LongLength ?? 1;
        int itemBytes = _type.IsArray ? RuntimeHelpers.SizeOf(_type.GetElementType()!.TypeHandle) : 0;
        for (nint i = 0; i < count; i++) _visit(target, i * itemBytes, builder);
    }

    private static IEnumerable<ReferenceSlot> GetSlots(Type type, FieldInfo[] path)
    {
        if (!type.IsValueType || ReferenceSlot.IsAddress(type)) return [new ReferenceSlot(path, type)];
        if (type.IsPrimitive) return [];
        return type.GetAllFields().SelectMany(field => GetSlots(field.FieldType, [.. path, field]));
    }

    // Emits builder.Visit(ref target.Field.FieldOfStruct, slot) for each slot. IL can do so for read-only fields too.
    [RequiresDynamicCode("Emits a method.")]
    private Action<object, nint, SnapshotBuilder> Emit()
    {
        Type[] parameters = [typeof(object), typeof(nint), typeof(SnapshotBuilder)];
        var method = new DynamicMethod("VisitReferences", null, parameters, restrictedSkipVisibility: true);
        ILGenerator il = method.GetILGenerator();
        for (int slot = 0; slot < Slots.Length; slot++)
        {
            il.Emit(OpCodes.Ldarg_2);
            il.Emit(OpCodes.Ldarg_0);
            il.Emit(_type.IsValueType ? OpCodes.Unbox : OpCodes.Castclass, _type);
            if (_type.IsArray)
            {
                const string GetItems = nameof(MemoryMarshal.GetArrayDataReference);
                il.Emit(OpCodes.Call, typeof(MemoryMarshal).GetMethod(GetItems, [typeof(Array)])!);
                il.Emit(OpCodes.Ldarg_1);
                il.Emit(OpCodes.Add);
            }

            foreach (FieldInfo field in Slots[slot].Path) il.Emit(OpCodes.Ldflda, field);
            il.Emit(OpCodes.Ldc_I4, slot);
            il.Emit(OpCodes.Call, typeof(SnapshotBuilder).GetMethod(nameof(SnapshotBuilder.Visit))!);
        }

        il.Emit(OpCodes.Ret);
        return method.CreateDelegate<Action<object, nint, SnapshotBuilder>>();
    }
}

/// <summary>The place of a reference or an address in an object or in an array's item.</summary>
/// <param name="Path">The fields that lead to it, of which all but the last are structs.</param>
/// <param name="Type">Its declared type.</param>
internal sealed record ReferenceSlot(FieldInfo[] Path, Type Type)
{
    public bool IsService { get; } = ReferenceClassifier.IsService(Type);

    public bool IsComparer { get; } = Type == typeof(IEqualityComparer) || Type == typeof(IComparer)
        || Type.IsGeneric(typeof(IEqualityComparer<>)) || Type.IsGeneric(typeof(IComparer<>));

    public bool IsInImmutableStruct { get; } =
        Path.Any(each => ImmutabilityChecker.IsAlwaysImmutable(each.DeclaringType!));

    /// <summary>Whether this is the array inside an <see cref="ImmutableArray{T}"/>.</summary>
    public bool IsImmutableArray { get; } = Path is [.., var last]
        && last.DeclaringType!.IsGeneric(typeof(ImmutableArray<>));

    /// <summary>Whether this is an address, or a field that stands for several references or overlaps one.</summary>
    public bool IsOpaque => IsAddress(Type) || Path.Select(each => each.DeclaringType!)
        .Any(owner => owner.IsExplicitLayout || owner.IsDefined(typeof(InlineArrayAttribute), inherit: false));

    public static bool IsAddress(Type type) =>
        type.IsPointer || type.IsFunctionPointer || type == typeof(nint) || type == typeof(nuint);
}
