using System.Text.Json;
using System.Text.Unicode;

namespace Pinyon.Server.Api;

/// <summary>
/// Defines the entry flags that mark a stored value as JSON text. The compatibility APIs embed a marked value in their
/// responses without escaping it, so a client must not be able to set these flags on a value that is not valid JSON.
/// </summary>
internal static class CompatibilityJson
{
    /// <summary>The flags of an entry whose value is JSON text.</summary>
    public const uint Flags = 1;

    /// <summary>Returns whether <paramref name="bytes"/> are exactly one JSON value in UTF-8.</summary>
    public static bool IsValid(ReadOnlySpan<byte> bytes)
    {
        var reader = new Utf8JsonReader(bytes);
        try
        {
            return Utf8.IsValid(bytes) && reader.Read() && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }
}
