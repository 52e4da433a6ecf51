using System.Collections;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.ComponentModel;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Decides whether a value and all objects that it refers to are immutable.</summary>
/// <remarks>
/// The check follows the actual objects, because a field can refer to a mutable subclass of its type. An object is
/// immutable if it is an immutable collection or has only read-only fields, and its contents are immutable too. An
/// unboxed struct may have writable fields, because every reader gets a copy. In doubt, a value counts as mutable.
/// </remarks>
internal sealed class ImmutabilityChecker
{
    /// <summary>The deepest nesting that is checked. A cyclic graph exceeds it.</summary>
    private const int MaxDepth = 64;

    private const int MaxObjects = 1_000_000;

    /// <summary>Immutable types whose fields do not prove it, or cannot be listed under native AOT.</summary>
    private static readonly HashSet<Type> KnownTypes =
    [
        typeof(string), typeof(decimal), typeof(Guid), typeof(DateTime), typeof(DateTimeOffset), typeof(TimeSpan),
        typeof(DateOnly), typeof(TimeOnly), typeof(Uri), typeof(BigInteger),
    ];

    private static readonly HashSet<Type> Collections =
    [
        typeof(ImmutableArray<>), typeof(ImmutableList<>), typeof(ImmutableQueue<>), typeof(ImmutableStack<>),
        typeof(ImmutableHashSet<>), typeof(ImmutableSortedSet<>), typeof(FrozenSet<>),
        typeof(ImmutableDictionary<,>), typeof(ImmutableSortedDictionary<,>), typeof(FrozenDictionary<,>),
    ];

    private static readonly ConditionalWeakTable<Type, Layout> Layouts = [];

    /// <summary>The result for each object, or null if the checker is used for a single value.</summary>
    private Dictionary<object, bool>? _results;

    private int _objects;

    /// <summary>Returns a checker that examines each object once, however many objects of a graph lead to it.</summary>
    public static ImmutabilityChecker CreateForGraph() => new() { _results = new(ReferenceEqualityComparer.Instance) };

    public static bool IsImmutable<T>(T value) => new ImmutabilityChecker().IsImmutable(value, typeof(T).IsValueType);

    public bool HasImmutableItems(Array items) => items.GetType().GetElementType() is { } type
        && (IsAlwaysImmutable(type) || items.Cast<object?>().All(item => IsImmutable(item, type.IsValueType)));

    public bool IsImmutable(object? value, bool isUnboxedStruct)
    {
        _objects = 0;
        try
        {
            return Check(value, isUnboxedStruct, depth: 0);
        }
        catch (InvalidOperationException)
        {
            return false; // An uninitialized ImmutableArray cannot be enumerated.
        }
    }

    /// <summary>Returns true if every value that a variable of the type can hold is immutable.</summary>
    public static bool IsAlwaysImmutable(Type type) =>
        (type.IsSealed && IsKnownImmutable(type)) || (type.IsValueType && HasOnlyImmutableFields(type));

    private static bool HasOnlyImmutableFields(Type type) =>
        HasAllStateInFields(type) && type.GetAllFields().All(static field => IsAlwaysImmutable(field.FieldType));

    private static bool IsKnownImmutable(Type type)
    {
        if (type == typeof(nint) || type == typeof(nuint)) return false;
        if (type.IsPrimitive || type.IsEnum || KnownTypes.Contains(type)) return true;
        return type.IsSealed && type.GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true };
    }

    // Under native AOT, reflection may not show every field. In a disposable type, a number may be a handle.
    private static bool HasAllStateInFields(Type type) => RuntimeFeature.IsDynamicCodeSupported
        && type is { IsArray: false, IsPrimitive: false, IsCOMObject: false }
        && !type.IsAssignableTo(typeof(IDisposable))
        && !type.IsDefined(typeof(InlineArrayAttribute), inherit: false);

    private static Layout CreateLayout(Type type)
    {
        if (IsKnownImmutable(type)) return new Layout { IsReadOnly = true, Fields = [] };

        Type? collection = type.GetHierarchy()
            .FirstOrDefault(static each => each.IsGenericType && Collections.Contains(each.GetGenericTypeDefinition()));
        if (collection?.GenericTypeArguments is { } arguments)
        {
            return new Layout
            {
                IsReadOnly = true,
                Fields = [],
                HasItemsToCheck = !arguments.All(IsAlwaysImmutable),
                HasStructItems = arguments is [{ IsValueType: true }] or [_, _],
            };
        }

        if (!HasAllStateInFields(type)) return new Layout();
        return new Layout
        {
            IsReadOnly = type.GetAllFields().All(static field => field.IsInitOnly),
            Fields = [.. type.GetAllFields().Where(static field => !IsAlwaysImmutable(field.FieldType))],
        };
    }

    private bool Check(object? value, bool isUnboxedStruct, int depth)
    {
        if (value is null) return true;
        if (value is Pointer || depth > MaxDepth || ++_objects > MaxObjects) return false;

        Layout layout = Layouts.GetValue(value.GetType(), CreateLayout);
        if (layout.Fields is null || !(layout.IsReadOnly || isUnboxedStruct)) return false;
        if (_results is null || isUnboxedStruct) return CheckParts(value, layout, depth);

        // An object counts as mutable during its own check, which ends a cycle.
        if (!_results.TryAdd(value, false)) return _results[value];
        return _results[value] = CheckParts(value, layout, depth);
    }

    private bool CheckParts(object value, Layout layout, int depth)
    {
        foreach (FieldInfo field in layout.Fields!)
        {
            if (!Check(field.GetValue(value), field.FieldType.IsValueType, depth + 1)) return false;
        }

        if (!layout.HasItemsToCheck) return true;
        foreach (object? item in (IEnumerable)value)
        {
            if (!Check(item, layout.HasStructItems, depth + 1)) return false;
        }

        return true;
    }

    /// <summary>Describes which parts of a type's instances have to be checked.</summary>
    private sealed class Layout
    {
        public bool IsReadOnly { get; init; }

        /// <summary>The fields that can refer to mutable objects, or null if the type cannot be inspected.</summary>
        public FieldInfo[]? Fields { get; init; }

        public bool HasItemsToCheck { get; init; }

        public bool HasStructItems { get; init; }
    }
}
