using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Detects values that lose data because JSON writes one of their properties but cannot set it.</summary>
/// <remarks>
/// The JSON contracts of a type and of all types within it are searched once for such properties. Most types have none,
/// and get no detector. A constructor or an initializer can still restore such a property, so the detector compares
/// each value with its deserialized copy.
/// </remarks>
internal sealed class JsonLossDetector
{
    private const BindingFlags InstanceFields = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>A contract without computed properties, whose results can differ between equal values.</summary>
    private readonly JsonTypeInfo _comparedContract;

    private readonly string _message;

    private JsonLossDetector(Type type, JsonSerializerOptions options, string[] properties, HashSet<Type> types)
    {
        // Other types occur only where an object is declared. Their copies are plain JSON, with all properties.
        var compared = new JsonSerializerOptions(options)
        {
            TypeInfoResolver = options.TypeInfoResolver!.WithAddedModifier(contract =>
            {
                if (types.Contains(contract.Type)) OmitComputed(contract, options);
            }),
        };
        compared.MakeReadOnly();
        _comparedContract = compared.GetTypeInfo(type);
        _message = $"A value of {type} would lose data in the cache, because JSON cannot set "
            + $"{string.Join(", ", properties)}. Give each property a public set or init accessor, a private one "
            + "with [JsonInclude], or a parameter in a [JsonConstructor]. Use [JsonIgnore] if it need not be cached.";
    }

    /// <summary>Returns a detector for a type, or null if JSON can set all the stored properties within it.</summary>
    public static JsonLossDetector? Create(Type type, JsonSerializerOptions options)
    {
        HashSet<Type> visited = [];
        string[] properties = [.. FindUnsettable(type, options, visited).Distinct()];
        return properties.Length == 0 ? null : new JsonLossDetector(type, options, properties, visited);
    }

    /// <summary>Returns a message with the cause and the fix if the copy has lost data, and otherwise null.</summary>
    public string? FindLoss(object? original, object? copy)
    {
        using JsonDocument expected = JsonSerializer.SerializeToDocument(original, _comparedContract);
        using JsonDocument actual = JsonSerializer.SerializeToDocument(copy, _comparedContract);
        return JsonElement.DeepEquals(expected.RootElement, actual.RootElement) ? null : _message;
    }

    private static void OmitComputed(JsonTypeInfo contract, JsonSerializerOptions options)
    {
        HashSet<string> compared = [.. options.GetTypeInfo(contract.Type).Properties
            .Where(HoldsData)
            .Select(property => property.Name)];
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            if (!compared.Contains(property.Name)) property.ShouldSerialize = static (_, _) => false;
        }
    }

    private static IEnumerable<string> FindUnsettable(Type type, JsonSerializerOptions options, HashSet<Type> visited)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (!visited.Add(type) || !options.TryGetTypeInfo(type, out JsonTypeInfo? contract)) return [];

        IEnumerable<string> own = contract.ElementType is { } element
            ? FindUnsettable(element, options, visited)
            : contract.Properties.SelectMany(property => FindUnsettable(property, visited));
        IList<JsonDerivedType> derived = contract.PolymorphismOptions?.DerivedTypes ?? [];
        return own.Concat(derived.SelectMany(each => FindUnsettable(each.DerivedType, options, visited)));
    }

    private static IEnumerable<string> FindUnsettable(JsonPropertyInfo property, HashSet<Type> visited)
    {
        if (property.Get is null || !HoldsData(property)) return [];
        IEnumerable<string> nested =
            property.CustomConverter is null ? FindUnsettable(property.PropertyType, property.Options, visited) : [];
        return IsSettable(property) ? nested : nested.Prepend($"{property.DeclaringType.Name}.{property.Name}");
    }

    private static bool IsSettable(JsonPropertyInfo property) =>
        property.Set is not null || property.AssociatedParameter is not null;

    // Tells a property that holds data from one that is computed from other properties, or deliberately not read.
    private static bool HoldsData(JsonPropertyInfo property) => property.AttributeProvider switch
    {
        _ when IsSettable(property) => true,
        MemberInfo member when IsIgnoredWhenReading(member) => false,
        PropertyInfo member => member.CanWrite || HasFieldWithSameName(member) || ReturnsField(member.GetMethod!),
        var member => member is FieldInfo,
    };

    private static bool IsIgnoredWhenReading(MemberInfo member) =>
        member.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.WhenReading };

    // Matches _name, m_name, and the compiler's names that start with <Name>.
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A field that is trimmed holds nothing.")]
    private static bool HasFieldWithSameName(PropertyInfo property) => property.DeclaringType!.GetFields(InstanceFields)
        .Any(field => field.Name.Split('_', '<', '>').Contains(property.Name, StringComparer.OrdinalIgnoreCase));

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming does not change such a getter.")]
    private static bool ReturnsField(MethodInfo getter)
    {
        const byte LoadThis = 0x02;
        const byte LoadField = 0x7B;
        const byte Return = 0x2A;
        return RuntimeFeature.IsDynamicCodeSupported
            ? getter.GetMethodBody()?.GetILAsByteArray() is [LoadThis, LoadField, _, _, _, _, Return]
            : getter.IsDefined(typeof(CompilerGeneratedAttribute));
    }
}
