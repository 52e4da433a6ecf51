using System.Buffers;
using System.Text;
using System.Text.Json;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Serializes and deserializes the cached values of one type. Exceptions from the underlying serializer propagate to
/// the caller.
/// </summary>
/// <param name="formatName">The name of the serialization format. It must be the same in every process.</param>
/// <param name="write">Serializes a value to a buffer writer.</param>
/// <param name="read">Deserializes a value from bytes.</param>
internal sealed class ValueCodec<T>(
    string formatName, Action<T, IBufferWriter<byte>> write, Func<ReadOnlyMemory<byte>, T> read)
{
    /// <summary>
    /// The hash of the format name. It is stored in each payload's header, so that a reader can detect a value that
    /// another serializer wrote.
    /// </summary>
    public uint FormatId { get; } = (uint)StableHash.Of(Encoding.UTF8.GetBytes(formatName));

    /// <summary>The ID of <typeparamref name="T"/>, from <see cref="TypeIdentifier"/>.</summary>
    public uint TypeId { get; } = TypeIdentifier.GetId(typeof(T));

    /// <summary>Whether deserializing a serialized value is known to produce an equal value.</summary>
    public bool IsLossless { get; init; }

    /// <summary>Whether the values are serialized by Pinyon's JSON serializer.</summary>
    public bool IsJson => LossDetector is not null;

    /// <summary>
    /// How a cached value of this type is returned to multiple callers: as the same instance, as a shallow copy, or
    /// deserialized again. A value that passes <see cref="IsImmutable"/> is shared whatever its type's strategy.
    /// </summary>
    public CloneStrategy CloneStrategy { get; } = CloneStrategySelector.Select<T>();

    /// <summary>The detector of lost data, if the format is JSON.</summary>
    public JsonLossDetector? LossDetector { get; init; }

    /// <summary>Returns true if no part of a value can be changed, so that callers can share the value.</summary>
    public bool IsImmutable(T value) =>
        CloneStrategy is CloneStrategy.SameInstance || ImmutabilityChecker.IsImmutable(value);

    /// <summary>Returns the cause and the fix if reading a value's bytes loses data, and otherwise null.</summary>
    public string? FindLoss(T value, ReadOnlyMemory<byte> bytes) => IsJson ? FindJsonLoss(value, bytes, out _) : null;

    /// <summary>Deserializes a value's bytes into <paramref name="copy"/>, and checks that nothing is lost.</summary>
    /// <exception cref="LossyValueException">JSON cannot restore the value.</exception>
    public void ThrowIfLossy(T value, ReadOnlyMemory<byte> bytes, out T copy)
    {
        if (!IsJson) copy = read(bytes);
        else if (FindJsonLoss(value, bytes, out copy) is { } loss) throw new LossyValueException(typeof(T), loss);
    }

    public void Write(T value, IBufferWriter<byte> target) => write(value, target);

    public ReadOnlyMemory<byte> ToBytes(T value)
    {
        var buffer = new ArrayBufferWriter<byte>();
        write(value, buffer);
        return buffer.WrittenMemory;
    }

    public T Read(ReadOnlyMemory<byte> bytes) => read(bytes);

    /// <summary>Returns true if a stored value was written as a version of <typeparamref name="T"/>.</summary>
    /// <param name="typeId">The type ID that was stored with the value.</param>
    /// <param name="bytes">The serialized value.</param>
    public bool IsSameType(uint typeId, ReadOnlyMemory<byte> bytes) =>
        typeId == TypeId || (TypeIdentifier.HaveSameSimpleName(typeId, TypeId) && HasCompatibleContent(bytes));

    private string? FindJsonLoss(T value, ReadOnlyMemory<byte> bytes, out T copy)
    {
        const string Fix = "Register a JsonConverter or another serializer, or keep the data in properties that JSON "
            + "can set: public, with [JsonInclude] or in a [JsonConstructor], and not in a collection class. Use "
            + "[JsonIgnore] for a member that need not be cached.";
        try
        {
            copy = read(bytes);
            return LossDetector!.FindLostPart(value, copy, bytes) is { } part
                ? $"A value of {typeof(T)} would lose data in the cache, because JSON does not restore {part}. {Fix}"
                : null;
        }
        catch (Exception exception)
        {
            copy = default!;
            return $"JSON cannot restore a value of {typeof(T)}: {exception.Message} {Fix}";
        }
    }

    // Tells a type that has moved to another namespace from an unrelated type with the same name, by reading the value
    // and writing it again. JSON may either gain or lose properties, and any other format must be unchanged.
    private bool HasCompatibleContent(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            ReadOnlySpan<byte> rewritten = ToBytes(read(bytes)).Span;
            return IsJson ? JsonShape.AreCompatible(bytes.Span, rewritten) : rewritten.SequenceEqual(bytes.Span);
        }
        catch (Exception)
        {
            return false; // The serializer rejects the value, so it has another type.
        }
    }
}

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
