using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Handles sequences that compute their items, and that may be able to do so only once.</summary>
internal static class LazySequence
{
    /// <summary>The default limit of JSON, beyond which a failed serialization has enumerated nothing.</summary>
    private const int MaxDepth = 64;

    /// <summary>Returns the items of a lazy sequence as an array, and any other value unchanged.</summary>
    /// <param name="value">The value.</param>
    /// <param name="declared">The plan for the value's declared type.</param>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Arrays of reference types share their code.")]
    public static object Materialize(object value, ComparedType declared)
    {
        // An array would hide the loss of the members that a class has besides its items.
        if (!declared.MayBeLazy || declared.ForTypeOf(value) is not { HasCount: false, Members: [] }) return value;

        Type itemType = declared.Type.GetItemTypes()[0];
        if (value is string || (itemType.IsValueType && !RuntimeFeature.IsDynamicCodeSupported)) return value;

        object?[] items = [.. ((IEnumerable)value).Cast<object?>()];
        var array = Array.CreateInstance(itemType, items.Length);
        Array.Copy(items, array, items.Length);
        return array;
    }

    /// <summary>Searches a value that has no equal copy for a sequence that its serialization has exhausted.</summary>
    /// <param name="original">The value.</param>
    /// <param name="copy">The unequal copy. Without one, every empty lazy sequence counts as exhausted.</param>
    /// <param name="plan">The plan for the value's declared type.</param>
    /// <returns>The name of the sequence, or null.</returns>
    public static string? FindExhausted(object? original, object? copy, ComparedType plan)
    {
        HashSet<object> visited = new(ReferenceEqualityComparer.Instance);
        Stack<Part> pending = new([new Part(original, copy, plan, "its contents", Depth: 0)]);
        while (pending.TryPop(out Part part))
        {
            if (part.Original is null || part.Plan.Method is CopyMethod.Omitted) continue;

            // The serializer has not gone beyond a cycle, and the getters there could load data without end.
            bool isNew = visited.Add(part.Original);
            if (copy is null && part.Depth > MaxDepth) return null;
            if (copy is not null && (!isNew || part.Copy is null)) continue;

            ComparedType type = part.Plan.ForTypeOf(part.Original);
            if (type.IsScalar) continue;
            if (!MayRunOnce(type))
            {
                foreach (Part child in GetChildren(part, type).Reverse()) pending.Push(child);
            }
            else if (!HasItems((IEnumerable)part.Original, (part.Copy as ICollection)?.Count ?? 1))
            {
                return part.Name;
            }
        }

        return null;
    }

    /// <summary>Advances an enumerator, and returns false if it throws, as that of an exhausted sequence may.</summary>
    public static bool TryMoveNext(IEnumerator items)
    {
        try
        {
            return items.MoveNext();
        }
        catch (Exception)
        {
            return false;
        }
    }

    private static bool MayRunOnce(ComparedType type) => type is { IsCollection: true, HasCount: false }
        && type.Type.IsAssignableTo(typeof(IEnumerable))
        && !type.Type.IsAssignableTo(typeof(IQueryable))
        && !type.Type.IsInNamespace("System.Collections.Immutable");

    private static bool HasItems(IEnumerable sequence, int count)
    {
        try
        {
            return sequence.Cast<object?>().Take(count).Count() == count;
        }
        catch (Exception)
        {
            return false;
        }
    }

    private static IEnumerable<Part> GetChildren(Part part, ComparedType type)
    {
        if (type.IsCollection)
        {
            if (!type.HasCount || type.ItemPlan.IsScalar) yield break;

            using IEnumerator<object?> copies = GetItems(part.Copy).GetEnumerator();
            foreach (object? item in GetItems(part.Original))
            {
                object? copy = copies.MoveNext() ? copies.Current : null;
                yield return new Part(item, copy, type.ItemPlan, part.Name, part.Depth + 1);
            }

            yield break;
        }

        foreach (ComparedMember member in type.Members)
        {
            if (member.Plan.IsScalar || !member.TryGet(part.Original!, out object? value)) continue;

            // A getter that returns a new sequence each time computes it from other members.
            bool isComputed = value is IEnumerable and not ICollection
                && member.TryGet(part.Original!, out object? again) && !ReferenceEquals(value, again);
            if (isComputed) continue;

            object? copy = null;
            if (part.Copy is not null) member.TryGet(part.Copy, out copy);
            yield return new Part(value, copy, member.Plan, member.Name, part.Depth + 1);
        }
    }

    private static IEnumerable<object?> GetItems(object? collection) =>
        ((collection as IDictionary)?.Values ?? collection as IEnumerable)?.Cast<object?>() ?? [];

    private readonly record struct Part(object? Original, object? Copy, ComparedType Plan, string Name, int Depth);
}
