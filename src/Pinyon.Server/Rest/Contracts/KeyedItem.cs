using System.ComponentModel;
using System.Text;
using System.Text.Json.Serialization;
using System.Text.Unicode;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>A JSON object that names a cache key, either as text or, if it is empty or not UTF-8, in base64.</summary>
/// <remarks>
/// The items that a dump or load transfers have ordinary setters, because the serializer boxes the value of every
/// <c>init</c> or <c>required</c> property.
/// </remarks>
internal abstract record KeyedItem
{
    [Description("The key as text. Exactly one of key and keyBase64 is present.")]
    [JsonPropertyOrder(-1)]
    public string? Key { get; set; }

    [Description("The key in base64, for a key that is empty or not UTF-8, or that the request sent in base64.")]
    [JsonPropertyOrder(-1)]
    public byte[]? KeyBase64 { get; set; }

    /// <summary>Returns the values of <see cref="Key"/> and <see cref="KeyBase64"/> for the bytes of a key.</summary>
    public static (string? Key, byte[]? KeyBase64) Encode(ReadOnlySpan<byte> key) =>
        !key.IsEmpty && Utf8.IsValid(key) ? (Encoding.UTF8.GetString(key), null) : (null, key.ToArray());

    /// <summary>Returns the bytes of the key, which are empty if the object names no key.</summary>
    public byte[] GetKeyBytes() => KeyBase64 ?? Encoding.UTF8.GetBytes(Key ?? "");
}
