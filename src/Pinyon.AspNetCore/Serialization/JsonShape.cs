using System.Text.Json;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Compares the property names of JSON documents.</summary>
internal static class JsonShape
{
    /// <summary>Returns true if one of the two documents has all the properties of the other.</summary>
    public static bool AreCompatible(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        HashSet<(int Depth, string? Name)> firstProperties = GetProperties(first);
        HashSet<(int Depth, string? Name)> secondProperties = GetProperties(second);
        return firstProperties.IsSubsetOf(secondProperties) || secondProperties.IsSubsetOf(firstProperties);
    }

    private static HashSet<(int Depth, string? Name)> GetProperties(ReadOnlySpan<byte> json)
    {
        HashSet<(int Depth, string? Name)> properties = [];
        var reader = new Utf8JsonReader(json);
        while (reader.Read())
        {
            if (reader.TokenType is JsonTokenType.PropertyName)
            {
                properties.Add((reader.CurrentDepth, reader.GetString()));
            }
        }

        return properties;
    }
}
