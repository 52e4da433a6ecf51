using System.Collections;
using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Detects values that JSON damages, by comparing each written value with its deserialized copy.</summary>
/// <remarks>
/// The comparison follows the JSON contracts through both objects, and adds the members that JSON omits (see
/// <see cref="ComparedType"/>). It takes no samples, because any one value or item can be the first with a loss. Its
/// cost is at most proportional to the size of the JSON.
/// </remarks>
internal sealed class JsonLossDetector(JsonSerializerOptions options)
{
    private const int MaxDepth = 64;

    /// <summary>The number of values that a comparison may visit, in addition to one per byte of JSON.</summary>
    private const int MaxExtraVisits = 10_000;

    private readonly ConcurrentDictionary<Type, ComparedType> _types = new();

    private bool AllowsCycles => options.ReferenceHandler is not null;

    /// <summary>Returns the name of a part of the original that the copy lacks, or null if there is none.</summary>
    public string? FindLostPart<T>(T original, T copy, ReadOnlyMemory<byte> json)
    {
        var hasSameJson = new Lazy<bool>(() => ToJson(copy, options.GetTypeInfo(typeof(T))).SequenceEqual(json.Span));
        return new GraphComparison(this, json.Length + MaxExtraVisits, hasSameJson)
            .Compare(original, copy, typeof(T), "its contents");
    }

    private static ReadOnlySpan<byte> ToJson(object? value, JsonTypeInfo contract) =>
        JsonSerializer.SerializeToUtf8Bytes(value, contract);

    private static object? RoundTrip(object? value, JsonTypeInfo contract) =>
        JsonSerializer.Deserialize(ToJson(value, contract), contract);

    // Compares values that a converter writes as a whole. A change that the converter itself makes is intended.
    private static bool AreEquivalent(object? original, object? copy, JsonTypeInfo contract)
    {
        if (Equals(original, copy)) return true;
        if (contract.Type == typeof(object) && copy is JsonElement) return true;

        ReadOnlySpan<byte> actual = ToJson(copy, contract);
        return actual.SequenceEqual(ToJson(original, contract))
            || actual.SequenceEqual(ToJson(RoundTrip(original, contract), contract));
    }

    // A proxy, such as an entity with lazy loading, stands for its base class.
    private static Type GetTypeWithoutProxy(object value) =>
        value.GetType().Assembly.IsDynamic ? value.GetType().BaseType! : value.GetType();

    private ComparedType Describe(Type type) =>
        _types.GetOrAdd(type, static (key, argument) => new ComparedType(key, argument), options);

    /// <summary>One comparison of two object graphs. Its methods return the name of a lost part, or null.</summary>
    private sealed class GraphComparison(JsonLossDetector detector, int maxVisits, Lazy<bool> hasSameJson)
    {
        private readonly HashSet<object>? _visited =
            detector.AllowsCycles ? new(ReferenceEqualityComparer.Instance) : null;

        private int _visits;
        private int _depth;

        public string? Compare(object? original, object? copy, Type declared, string name)
        {
            if (++_visits > maxVisits || _depth > MaxDepth || ReferenceEquals(original, copy)) return null;

            ComparedType type = detector.Describe(declared);
            if (type.Contract is { Kind: JsonTypeInfoKind.None } converted)
            {
                return AreEquivalent(original, copy, converted) ? null : name;
            }

            if (original is null) return name;
            if (_visited?.Add(original) is false) return null;

            _depth++;
            string? lost = copy is null ? name : CompareParts(original, copy, type, name);
            _depth--;
            if (lost is not null) _visited?.Remove(original);
            return lost;
        }

        private string? CompareParts(object original, object copy, ComparedType type, string name)
        {
            if (type.Contract is not { } contract)
            {
                return original.Equals(copy) || !ImmutabilityChecker.IsAlwaysImmutable(copy.GetType()) ? null : name;
            }

            if (contract.Kind is JsonTypeInfoKind.Object) return CompareObjects(original, copy, type);
            if (original is not IEnumerable items) return AreEquivalent(original, copy, contract) ? null : name;

            ComparedMember[] added = detector.Describe(original.GetType()).CollectionMembers;
            string? lost = original.GetType() == copy.GetType()
                ? CompareMembers(original, copy, added)
                : Array.Find(added, static member => member.IsStored)?.Name;
            if (lost is not null || original.Equals(copy)) return lost;

            return contract.KeyType is not null && original is IDictionary entries && copy is IDictionary copiedEntries
                ? CompareEntries(entries, copiedEntries, contract.ElementType!, name)
                : CompareItems(items, (IEnumerable)copy, type, name);
        }

        private string? CompareObjects(object original, object copy, ComparedType type)
        {
            Type actual = copy.GetType();
            if (original.GetType() != actual && GetTypeWithoutProxy(original) != actual)
            {
                return $"the derived type {original.GetType().Name} without [JsonDerivedType] on its base type";
            }

            bool isPolymorphic = type.Contract!.PolymorphismOptions is not null;
            if (isPolymorphic && detector.Describe(actual) is { Contract: not null } derived) type = derived;

            // Native AOT may not list the private fields of a struct.
            bool isOpaque = type.ObjectMembers.Length == 0 && type.Contract!.Properties.Count == 0;
            if (isOpaque && actual.IsValueType) return original.Equals(copy) ? null : actual.Name;
            return CompareMembers(original, copy, type.ObjectMembers);
        }

        private string? CompareMembers(object original, object copy, ComparedMember[] members)
        {
            foreach (ComparedMember member in members)
            {
                if (!member.TryGet(original, out object? expected)) continue;
                if (!member.TryGet(copy, out object? actual)) return member.Name;
                if (Compare(expected, actual, member.Type, member.Name) is not { } lost) continue;

                // A property that changes by itself, such as an age, differs between two reads of the original too.
                if (Compare(expected, member.Get(original), member.Type, member.Name) is null) return lost;
            }

            return null;
        }

        private string? CompareEntries(IDictionary original, IDictionary copy, Type valueType, string name)
        {
            if (original.Count != copy.Count) return name;
            foreach (DictionaryEntry entry in original)
            {
                if (!copy.Contains(entry.Key)) return name;
                if (Compare(entry.Value, copy[entry.Key], valueType, name) is { } lost) return lost;
            }

            return null;
        }

        private string? CompareItems(IEnumerable original, IEnumerable copy, ComparedType type, string name)
        {
            // Enumerating a lazy sequence can repeat a database query, so do that only if there is a sign of a loss.
            bool isLazy = type.MayBeLazy && original is not ICollection;
            if (isLazy && hasSameJson.Value) return null;

            // Items that cannot be paired by position are compared with a new copy of their own.
            bool isPaired = !isLazy && !detector.Describe(copy.GetType()).IsOrderedByHash;
            using IEnumerator<object?> copies = copy.Cast<object?>().GetEnumerator();
            foreach (object? item in original)
            {
                if (_visits > maxVisits) return null;
                if (!copies.MoveNext()) return name;

                Type itemType = type.Contract!.KeyType is null ? type.Contract.ElementType! : item!.GetType();
                object? actual = isPaired ? copies.Current : RoundTrip(item, detector.Describe(itemType).Contract!);
                if (Compare(item, actual, itemType, name) is { } lost) return lost;
            }

            return !isLazy && copies.MoveNext() ? name : null;
        }
    }
}
