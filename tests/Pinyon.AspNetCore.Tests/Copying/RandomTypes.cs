using System.Collections;
using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Pinyon.AspNetCore.Tests.Copying;

/// <summary>Composes random types from generic templates, and fills all fields of their values.</summary>
internal sealed class RandomTypes(Random random)
{
    private static readonly Type[] PlainTemplates =
    [
        typeof(Box<>), typeof(Box<>), typeof(Positional<,>), typeof(Extended<,>), typeof(Cell<>), typeof(Chain<>),
        typeof(Manual<>), typeof(ValueTuple<,>), typeof(KeyValuePair<,>), typeof(List<>), typeof(IReadOnlyList<>),
        typeof(IEnumerable<>), typeof(Array), typeof(Dictionary<,>), typeof(IDictionary<,>), typeof(HashSet<>),
    ];

    private static readonly Type[] OddTemplates =
    [
        typeof(Hidden<>), typeof(Guarded<>), typeof(Ignored<>), typeof(Omitted<>), typeof(Computed<>),
        typeof(Counting<>), typeof(Swapping<>), typeof(Reacting<>), typeof(Called<>), typeof(Converted<>),
        typeof(Populated<>), typeof(Polymorphic<>), typeof(Overriding<>), typeof(Quoted<>), typeof(Inline<>),
        typeof(Stack<>), typeof(ImmutableList<>), typeof(NamedList<>),
    ];

    /// <summary>The ordinary value of each scalar comes first.</summary>
    private static readonly Dictionary<Type, object[]> Scalars = new object[][]
    {
        [7, int.MinValue], [1L, long.MaxValue], [1UL, ulong.MaxValue], [true, false], ['a', '\0', '\uD83C'],
        ["pine", "", "$id", "<\u00E9\U0001F332\0>", "half \uD83C", "\uDF32"],
        [0.1, -0.0, double.Epsilon, double.MaxValue, double.NaN, double.PositiveInfinity], [0.1f, -0.0f, float.NaN],
        [1.50m, 0.00m, decimal.Negate(0.0m), decimal.MinValue, 1e-28m], [Guid.AllBitsSet, Guid.Empty],
        [
            DateTime.UnixEpoch.AddTicks(1), DateTime.MaxValue, new DateTime(2026, 3, 29, 2, 30, 0, DateTimeKind.Local),
            DateTime.SpecifyKind(DateTime.MinValue, DateTimeKind.Utc),
        ],
        [DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromMinutes(-90)), DateTimeOffset.MaxValue],
        [TimeSpan.FromTicks(1), TimeSpan.MinValue], [DateOnly.MaxValue], [TimeOnly.MaxValue],
        [Color.Red, Color.RED, Color.Green, (Color)9], [new Uri("https://pine.test/a%20b")], [new Version(1, 2)],
    }.ToDictionary(values => values[0].GetType());

    private static readonly Type[] Leaves = [.. Scalars.Keys, typeof(string), typeof(byte[]), typeof(object)];

    private readonly List<object> _created = [];

    internal enum Color
    {
        Green,
        [JsonStringEnumMemberName("red")]
        Red,
        [JsonStringEnumMemberName("red")]
        RED,
    }

    public Type NextType(int depth)
    {
        if (depth == 0)
        {
            Type leaf = Pick(Leaves);
            return leaf.IsValueType && random.Next(4) == 0 ? typeof(Nullable<>).MakeGenericType(leaf) : leaf;
        }

        Type template = Pick(random.Next(5) == 0 ? OddTemplates : PlainTemplates);
        if (template == typeof(Array)) return NextType(depth - 1).MakeArrayType();
        Type[] arguments = [.. template.GetGenericArguments().Select(_ => NextType(random.Next(depth)))];
        if (template.Name.Contains("Dictionary", StringComparison.Ordinal))
        {
            arguments[0] = Pick([typeof(string), typeof(string), typeof(int), typeof(Guid), typeof(Color)]);
        }

        return template.MakeGenericType(arguments);
    }

    public object? NextValue(Type type, int depth = 0)
    {
        if (depth == 0) _created.Clear();
        Type? content = Nullable.GetUnderlyingType(type);
        if (depth > 0 && (!type.IsValueType || content is not null) && (depth > 6 || random.Next(8) == 0)) return null;

        type = content ?? type;
        if (Scalars.TryGetValue(type, out object[]? values)) return random.Next(3) == 0 ? Pick(values) : values[0];
        if (type == typeof(object)) return NextValue(Pick([typeof(int), typeof(Box<int>)]), depth + 1);

        // An earlier object is a shared reference, or a cycle if it is still being filled.
        if (random.Next(6) == 0 && _created.Find(each => each.GetType() == type) is { } earlier) return earlier;
        bool isCollection = type.IsAssignableTo(typeof(IEnumerable));
        object value = isCollection ? NextCollection(type, depth) : NextObject(type, depth);
        _created.Add(value);
        return value;
    }

    public static IEnumerable<FieldInfo> GetFields(Type? type) => type is null ? [] :
    [
        .. type.GetFields(
            BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly),
        .. GetFields(type.BaseType),
    ];

    private T Pick<T>(T[] choices) => choices[random.Next(choices.Length)];

    private object NextObject(Type type, int depth)
    {
        if (type.Name == typeof(Box<>).Name && random.Next(8) == 0) type = Like(typeof(DerivedBox<>), type);
        if (type == typeof(Tagged) && random.Next(2) == 0) type = typeof(Variant);
        object value = RuntimeHelpers.GetUninitializedObject(type);
        if (!type.IsValueType) _created.Add(value);
        foreach (FieldInfo field in GetFields(type)) field.SetValue(value, NextValue(field.FieldType, depth + 1));
        return value;
    }

    private object NextCollection(Type type, int depth)
    {
        Type[] parts = type.IsArray ? [type.GetElementType()!] : type.GenericTypeArguments;
        var items = Array.CreateInstance(parts[^1], random.Next(4));
        for (int i = 0; i < items.Length; i++)
        {
            items.SetValue(parts[^1] == typeof(byte) ? (byte)i : NextValue(parts[^1], depth + 1), i);
        }

        object[] comparer = parts[0] == typeof(string) && random.Next(4) == 0 ? [StringComparer.OrdinalIgnoreCase] : [];
        if (parts.Length == 2)
        {
            var entries = (IDictionary)Activator.CreateInstance(Like(typeof(Dictionary<,>), type), comparer)!;
            foreach (object? item in items) entries[Pick(Scalars[parts[0]])] = item;
            return entries;
        }

        if (type.IsArray) return items;
        if (type.Name == typeof(HashSet<>).Name) return Activator.CreateInstance(type, [items, .. comparer])!;
        if (type.Name == typeof(ImmutableList<>).Name)
        {
            return type.GetMethod("AddRange")!.Invoke(type.GetField("Empty")!.GetValue(null), [items])!;
        }

        if (type.IsInterface && random.Next(3) == 0) return items;
        if (type.IsInterface) type = Like(random.Next(6) == 0 ? typeof(NamedList<>) : typeof(List<>), type);
        if (type.Name != typeof(NamedList<>).Name) return Activator.CreateInstance(type, [items])!;

        var list = (IList)Activator.CreateInstance(type)!;
        foreach (object? item in items) list.Add(item);
        type.GetProperty(nameof(NamedList<>.Name))!.SetValue(list, "named");
        return list;
    }

    private static Type Like(Type template, Type type) => template.MakeGenericType(type.GenericTypeArguments);

    internal class Box<T>
    {
        public virtual T? Value { get; set; }

        public List<string>? Notes { get; init; } = [];
    }

    internal sealed class DerivedBox<T> : Box<T>
    {
        public int Extra { get; set; }
    }

    internal record Positional<T1, T2>(T1 First, T2 Second);

    internal sealed record Extended<T1, T2>(T2 Second, T1 First, int Third) : Positional<T1, T2>(First, Second)
    {
        public string? Note { get; init; } = "default";
    }

    internal readonly record struct Cell<T>(T Value);

    internal sealed class Chain<T>
    {
        public T? Value { get; set; }

        public Chain<T>? Next { get; set; }
    }

    internal sealed class Manual<T>
    {
        private T? _stored;

        public T? Value { get => _stored; set => _stored = value; }
    }

    internal sealed class Hidden<T>(T value)
    {
        private readonly List<int> _hidden = [];

        public T Value { get; } = value;

        public int CountHidden() => _hidden.Count;
    }

    internal sealed class Guarded<T>
    {
        public T? Value { get; private set; }
    }

    internal sealed class Ignored<T>
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)]
        public T? Value { get; set; }
    }

    internal sealed class Omitted<T>
    {
        public T? Value { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Note { get; set; } = "default";
    }

    internal sealed record Computed<T>(T First, T Second)
    {
        public bool IsSame => !typeof(T).IsValueType && ReferenceEquals(First, Second) && First is not string;
    }

    internal sealed class Counting<T>(T value, int count)
    {
        public T Value { get; } = value;

        public int Count { get; } = count + 1;
    }

    internal sealed class Swapping<T>(T first, T second)
    {
        public T First { get; } = second;

        public T Second { get; } = first;
    }

    internal sealed class Reacting<T>
    {
        public T? Value { get; set; }

        public int Count { get; set => field = value + 1; }
    }

    internal sealed class Called<T> : IJsonOnDeserialized
    {
        public T? Value { get; set; }

        public int Count { get; set; }

        public void OnDeserialized() => Count++;
    }

    internal sealed record Converted<T>(T Value, [property: JsonConverter(typeof(Rounding))] double Number);

    internal sealed class Populated<T>
    {
        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<T> Items { get; } = [];
    }

    [JsonDerivedType(typeof(Variant), "variant")]
    internal class Tagged;

    internal sealed class Polymorphic<T>
    {
        public T? Value { get; set; }

        public Tagged? Tag { get; set; }
    }

    internal sealed class Variant : Tagged
    {
        public int Value { get; set; }
    }

    internal sealed class Overriding<T> : Box<T>
    {
        public override T? Value { get => base.Value; set => base.Value = default; }
    }

    [JsonNumberHandling(JsonNumberHandling.WriteAsString)]
    internal sealed record Quoted<T>(T Value, int Number);

    [InlineArray(2)]
    internal struct Inline<T>
    {
        public T First;
    }

    internal sealed class NamedList<T> : List<T>
    {
        public string? Name { get; set; }
    }

    internal sealed class Rounding : JsonConverter<double>
    {
        public override double Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            Math.Round(reader.GetDouble());

        public override void Write(Utf8JsonWriter writer, double value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(value);
    }
}
