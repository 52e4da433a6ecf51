using System.Numerics;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>The framework's types whose values are compared as a whole, instead of member by member.</summary>
internal static class Scalars
{
    private static readonly HashSet<Type> Types =
    [
        typeof(string), typeof(decimal), typeof(Guid), typeof(DateTime), typeof(DateTimeOffset), typeof(TimeSpan),
        typeof(DateOnly), typeof(TimeOnly), typeof(Uri), typeof(Version), typeof(BigInteger), typeof(Half),
        typeof(Int128), typeof(UInt128), typeof(byte[]), typeof(JsonElement), typeof(JsonDocument),
    ];

    public static bool Contains(Type type) =>
        type.IsPrimitive || type.IsEnum || Types.Contains(type) || type.IsAssignableTo(typeof(JsonNode));

    /// <summary>Compares two values, including the state that their own <c>Equals</c> disregards.</summary>
    public static bool AreEqual(object first, object second) => (first, second) switch
    {
        (string a, string b) => a == b,
        (DateTime a, DateTime b) => a == b && a.Kind == b.Kind,
        (DateTimeOffset a, DateTimeOffset b) => a.EqualsExact(b),
        (ValueType and not JsonElement, _) => first.Equals(second),
        (byte[] a, byte[] b) => a.AsSpan().SequenceEqual(b),
        (Uri a, Uri b) => a.OriginalString == b.OriginalString,
        (JsonElement a, JsonElement b) => AreEqual(a, b),
        (JsonDocument a, JsonDocument b) => AreEqual(a.RootElement, b.RootElement),
        (JsonNode a, JsonNode b) => IgnoresCase(a) == IgnoresCase(b) && JsonNode.DeepEquals(a, b),
        _ => first.Equals(second),
    };

    private static bool AreEqual(JsonElement first, JsonElement second) => first.ValueKind == second.ValueKind
        && (first.ValueKind is JsonValueKind.Undefined || JsonElement.DeepEquals(first, second));

    private static bool IgnoresCase(JsonNode node) =>
        node is not JsonValue && node.Options is { PropertyNameCaseInsensitive: true };
}
