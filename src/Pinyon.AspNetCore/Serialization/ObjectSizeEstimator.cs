using System.Reflection;
using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Serialization.Copying;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Estimates the memory of object graphs, also under native AOT. Each object counts once.</summary>
internal sealed class ObjectSizeEstimator
{
    private static readonly ConditionalWeakTable<Type, Layout> Layouts = [];

    private readonly HashSet<object> _visited = new(ReferenceEqualityComparer.Instance);
    private readonly Stack<(object? Value, bool IsUnboxed)> _pending = [];

    /// <summary>Returns the bytes of one object, without the objects that it refers to.</summary>
    public static long GetOwnSize(object value) => CopyCheck.Align(value switch
    {
        string text => CopyCheck.ArrayBytes + ((long)sizeof(char) * text.Length),
        Array items => CopyCheck.ArrayBytes + (items.LongLength * GetLayout(items).Bytes),
        _ => CopyCheck.ObjectBytes + GetLayout(value).Bytes,
    });

    /// <summary>Returns the bytes that no earlier call has counted. Stops above <paramref name="limit"/>.</summary>
    public long Estimate(object? root, long limit)
    {
        long bytes = 0;
        _pending.Push((root, IsUnboxed: false));
        while (_pending.TryPop(out (object? Value, bool IsUnboxed) part))
        {
            if (part.Value is not { } value || (!part.IsUnboxed && !_visited.Add(value))) continue;
            if (!part.IsUnboxed) bytes += GetOwnSize(value);
            if (bytes > limit) break;
            if (value is string) continue;

            Layout layout = GetLayout(value);
            foreach (FieldInfo field in layout.Fields)
            {
                _pending.Push((field.GetValue(value), field.FieldType.IsValueType));
            }

            if (layout.ItemType is not { } itemType) continue;
            foreach (object? item in (Array)value) _pending.Push((item, itemType.IsValueType));
        }

        return bytes;
    }

    private static Layout GetLayout(object value) => Layouts.GetValue(value.GetType(), static type =>
        type.GetElementType() is { } item
            ? new(RuntimeHelpers.SizeOf(item.TypeHandle), [], HasReferences(item) ? item : null)
            : new(
                type.GetAllFields().Sum(field => RuntimeHelpers.SizeOf(field.FieldType.TypeHandle)),
                [.. type.GetAllFields().Where(field => HasReferences(field.FieldType))],
                ItemType: null));

    private static bool HasReferences(Type type) => type.IsValueType
        ? !type.IsPrimitive && type.GetAllFields().Any(field => HasReferences(field.FieldType))
        : !type.IsPointer && !type.IsFunctionPointer;

    /// <param name="Bytes">The size of all fields, or of one item of an array.</param>
    /// <param name="Fields">The fields that can refer to other objects.</param>
    /// <param name="ItemType">The type of an array's items if they can refer to other objects, or else null.</param>
    private sealed record Layout(int Bytes, FieldInfo[] Fields, Type? ItemType);
}
