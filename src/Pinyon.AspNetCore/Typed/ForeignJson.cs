using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Reads the JSON of other programs, whose entries record no type.</summary>
/// <remarks>
/// Names match without regard to case. A missing member is no error, because Go and Protocol Buffers omit zeros. An
/// object of which no property matches is one, at any depth, because it would be read as an object of zeros.
/// </remarks>
internal static class ForeignJson
{
    /// <summary>Accepts whatever the serializer has accepted under the application's options.</summary>
    private static readonly JsonDocumentOptions AnySyntax =
        new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, MaxDepth = int.MaxValue };

    /// <summary>Returns the codec for values without a type ID. Other serializers read them as usual.</summary>
    public static ValueCodec<T> CreateCodec<T>(ValueCodec<T> own)
    {
        if (own.JsonOptions is not { } exact) return own;
        var options = new JsonSerializerOptions(exact) { PropertyNameCaseInsensitive = true };
        options.MakeReadOnly();

        // JSON cannot ignore case for a type with two names that differ only in case.
        if (ComparedType.FindContract(typeof(T), options) is null) options = exact;
        return new("json", author: null, own.Write, Read) { JsonOptions = options, LazyCopier = new(() => own.Copier) };

        T Read(ReadOnlyMemory<byte> bytes) => JsonSerializer.Deserialize(bytes.Span, options.GetTypeInfo<T>())!;
    }

    /// <summary>Throws if a value that the codec has read has an object of which no property matches.</summary>
    public static void Check<T>(ReadOnlyMemory<byte> bytes, ValueCodec<T> codec)
    {
        if (codec.JsonOptions is not { } options) return;
        using var document = JsonDocument.Parse(bytes, AnySyntax);
        Check(document.RootElement, typeof(T), options);
    }

    private static void Check(JsonElement json, Type type, JsonSerializerOptions options)
    {
        if (ComparedType.FindContract(Nullable.GetUnderlyingType(type) ?? type, options) is not { } contract) return;
        switch (json.ValueKind, contract.Kind)
        {
            case (JsonValueKind.Array, JsonTypeInfoKind.Enumerable):
                foreach (JsonElement item in json.EnumerateArray()) Check(item, contract.ElementType!, options);
                break;
            case (JsonValueKind.Object, JsonTypeInfoKind.Dictionary):
                foreach (JsonProperty item in json.EnumerateObject()) Check(item.Value, contract.ElementType!, options);
                break;
            case (JsonValueKind.Object, JsonTypeInfoKind.Object):
                // Counting visits every property, so that all nested objects are checked.
                JsonTypeInfo? derived = FindDerived(json, contract);
                int matches = json.EnumerateObject().Count(property => IsKnown(property, derived ?? contract));
                int discriminators = derived is null ? 0 : 1;
                if (matches > 0 || json.GetPropertyCount() == discriminators) break;
                throw new JsonException($"The stored JSON has an object of which no property is a member of {type}.");
        }
    }

    private static JsonTypeInfo? FindDerived(JsonElement json, JsonTypeInfo contract)
    {
        if (contract.PolymorphismOptions is not { } polymorphism) return null;
        if (!json.TryGetProperty(polymorphism.TypeDiscriminatorPropertyName, out JsonElement name)) return null;
        return polymorphism.DerivedTypes
            .Where(each => Convert.ToString(each.TypeDiscriminator, CultureInfo.InvariantCulture) == name.ToString())
            .Select(each => ComparedType.FindContract(each.DerivedType, contract.Options))
            .FirstOrDefault();
    }

    private static bool IsKnown(JsonProperty property, JsonTypeInfo contract)
    {
        string name = property.Name;
        var comparer = contract.Options.PropertyNameCaseInsensitive
            ? StringComparer.OrdinalIgnoreCase
            : StringComparer.Ordinal;
        JsonPropertyInfo? member = contract.Properties.FirstOrDefault(each => comparer.Equals(each.Name, name));
        if (member is { CustomConverter: null }) Check(property.Value, member.PropertyType, contract.Options);
        return member is not null
            || name == "$ref"
            || name == contract.PolymorphismOptions?.TypeDiscriminatorPropertyName
            || contract.Properties.Any(each => each.IsExtensionData);
    }
}
