using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Serialization;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Copying;

/// <summary>Compares compiled copies with those of JSON, for random types, values and serializer options.</summary>
public sealed class TreeCopierTests
{
    private const int ValuesPerType = 20;

    private static readonly JsonSerializerOptions[] OddOptions =
    [
        new(JsonSerializerDefaults.Web) { IncludeFields = true },
        new() { Converters = { new JsonStringEnumConverter() } },
        new() { Converters = { new RandomTypes.Rounding() } },
        new() { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault },
        new() { DictionaryKeyPolicy = JsonNamingPolicy.KebabCaseUpper },
        new() { IgnoreReadOnlyProperties = true },
        new() { NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals },
        new() { PreferredObjectCreationHandling = JsonObjectCreationHandling.Populate },
        new() { ReferenceHandler = ReferenceHandler.IgnoreCycles },
        new() { ReferenceHandler = ReferenceHandler.Preserve },
        new() { MaxDepth = 4 },
        new() { TypeInfoResolver = new DefaultJsonTypeInfoResolver().WithAddedModifier(DropStrings) },
    ];

    private int _values;
    private int _proven;
    private int _lossy;
    private int _copied;

    [Fact]
    [Trait("Tier", "integration")]
    public void A_copy_of_any_type_equals_that_of_JSON_and_shares_nothing_mutable()
    {
        int types = Tier.Size(1000, 5000);
        for (int seed = 0; seed < types; seed++) CheckType(seed);

        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{_values} values: {_proven} proven, {_lossy} lossy, {_copied} copied after deserialization");
        Math.Min(_proven, Math.Min(_lossy, _copied)).ShouldBeGreaterThan(_values / 8);
    }

    [Fact]
    public void The_copies_of_a_few_random_types_equal_those_of_JSON()
    {
        for (int seed = 0; seed < 20; seed++) CheckType(seed);

        _proven.ShouldBePositive();
    }

    private static void DropStrings(JsonTypeInfo contract)
    {
        foreach (JsonPropertyInfo property in contract.Properties.Where(each => each.PropertyType == typeof(string)))
        {
            property.Get = _ => null;
        }
    }

    // Returns all state of a tree, and fails if one of its mutable objects is in "seen", to which it adds them.
    private static string Describe(object? value, HashSet<object>? seen)
    {
        if (value is null) return "null";

        Type type = value.GetType();
        if (value is string or Uri or Version) return $"'{value}'";
        if (value is double number) return $"{BitConverter.DoubleToInt64Bits(number)}";
        if (value is float single) return $"{BitConverter.SingleToInt32Bits(single)}";
        if (type.IsPrimitive) return $"{value}";

        if (!type.IsValueType && value is not Array { Length: 0 }) seen?.Add(value).ShouldBeTrue($"{type} is shared.");
        IEnumerable<object?> parts = value is IEnumerable items
            ? items.Cast<object?>()
            : RandomTypes.GetFields(type).Select(field => field.GetValue(value));
        string? comparer = type.GetProperty("Comparer")?.GetValue(value)?.ToString();
        return $"{type.Name}{comparer}({string.Join(',', parts.Select(part => Describe(part, seen)))})";
    }

    private static void Collect(object? value, HashSet<object> seen)
    {
        if (value is null or string or Uri || value.GetType().IsPrimitive || !seen.Add(value)) return;
        IEnumerable<object?> parts = (value as IEnumerable)?.Cast<object?>()
            ?? RandomTypes.GetFields(value.GetType()).Select(field => field.GetValue(value));
        foreach (object? part in parts) Collect(part, seen);
    }

    private void CheckType(int seed)
    {
        var random = new Random(seed);
        var generator = new RandomTypes(random);
        var services = new ServiceCollection();
        if (random.Next(2) == 0)
        {
            JsonSerializerOptions options = OddOptions[random.Next(OddOptions.Length)];
            services.AddKeyedSingleton<JsonSerializerOptions>(ValueCodecProvider.JsonServiceKey, options);
        }

        using ServiceProvider provider = services.BuildServiceProvider();
        object[] arguments = [new ValueCodecProvider(provider), generator, seed];
        typeof(TreeCopierTests).GetMethod(nameof(CheckValues), BindingFlags.Instance | BindingFlags.NonPublic)!
            .MakeGenericMethod(generator.NextType(depth: random.Next(1, 4)))
            .Invoke(this, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null);
    }

    private void CheckValues<T>(ValueCodecProvider codecs, RandomTypes generator, int seed)
    {
        ValueCodec<T> codec = codecs.GetCodec<T>();
        for (int i = 0; i < ValuesPerType; i++)
        {
            _values++;
            var value = (T)generator.NextValue(typeof(T))!;
            string where = $"seed {seed}, value {i}, {typeof(T)}";
            T proven = default!;
            bool isProven = codec.Copier?.TryCopyOriginal(value, out proven, out _) is true;

            // The proof accepts only what the serializer and the comparison accept.
            ReadOnlyMemory<byte> bytes = default;
            T deserialized = default!;
            if (Record.Exception(() => deserialized = codec.Read(bytes = codec.ToBytes(value))) is { } error)
            {
                isProven.ShouldBeFalse($"{where}: {error.Message}");
                _lossy++;
                continue;
            }

            if (codec.Compare(value, bytes).Loss is { } loss)
            {
                isProven.ShouldBeFalse($"{where}: {loss}");
                _lossy++;
            }

            // Each copy equals the deserializer's object, and has its own mutable objects.
            List<T> copies = [];
            if (isProven)
            {
                _proven++;
                codec.ToBytes(proven).ToArray().ShouldBe(bytes.ToArray(), where);
                copies.AddRange(proven, codec.Copier!.Copy(proven));
            }

            if (codec.Copier is { } copier && copier.TryCopyDeserialized(deserialized, out T tree, out _))
            {
                _copied++;
                copies.AddRange(tree, copier.Copy(tree), copier.Copy(tree));
            }

            HashSet<object> seen = new(ReferenceEqualityComparer.Instance);
            Collect(value, seen);
            Collect(deserialized, seen);
            foreach (T copy in copies) Describe(copy, seen).ShouldBe(Describe(deserialized, seen: null), where);
        }
    }
}
