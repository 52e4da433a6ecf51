using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>The copiers of the types that JSON's own converters write as one number, string or literal.</summary>
internal static class ScalarCopiers
{
    /// <summary>A <see cref="Uri"/> also holds its parsed parts, once a caller has asked for one.</summary>
    private const int UriBytes = 256;

    private static readonly Dictionary<Type, object> ByType = new(
    [
        Of<bool>(), Of<byte>(), Of<sbyte>(), Of<short>(), Of<ushort>(), Of<int>(), Of<uint>(), Of<long>(), Of<ulong>(),
        Of<Guid>(), Of<TimeSpan>(), Of<DateOnly>(), Of<TimeOnly>(), Of<DateTimeOffset>(),
        Of<float>(float.IsFinite),
        Of<double>(double.IsFinite),
        Of<decimal>(static number => !decimal.IsNegative(number) || number != 0),
        Of<char>(static character => !char.IsSurrogate(character)),

        // A local time can be one that its time zone skips or repeats.
        Of<DateTime>(static time => time.Kind is not DateTimeKind.Local),
        new(typeof(string), new StringCopier()),
        new(typeof(Uri), new UriCopier()),
        new(typeof(byte[]), new ByteArrayCopier()),
    ]);

    /// <summary>Returns the <see cref="PartCopier{T}"/> of a type other than an enum, or null.</summary>
    public static object? Find(Type type) => ByType.GetValueOrDefault(type);

    private static KeyValuePair<Type, object> Of<T>(Func<T, bool>? survivesJson = null)
        where T : struct => new(typeof(T), new ValueCopier<T>(survivesJson));

    private sealed class ValueCopier<T>(Func<T, bool>? survivesJson) : PartCopier<T>, IImmutablePart
        where T : struct
    {
        public override T Copy(T value, CopyCheck? check) =>
            check is { IsOriginal: true } && survivesJson?.Invoke(value) is false ? check.Fail<T>() : value;
    }

    private sealed class StringCopier : PartCopier<string?>, IImmutablePart
    {
        public override string? Copy(string? value, CopyCheck? check)
        {
            if (check is null || value is null) return value;
            check.Add(CopyCheck.ArrayBytes + ((long)sizeof(char) * value.Length));
            return check.IsOriginal && StrictUtf8.GetValidationError(value) is not null ? check.Fail<string>() : value;
        }
    }

    private sealed class UriCopier : PartCopier<Uri?>, IImmutablePart
    {
        public override Uri? Copy(Uri? value, CopyCheck? check)
        {
            if (check is null || value is null) return value;
            check.Add(UriBytes + (2L * sizeof(char) * value.OriginalString.Length));

            // JSON restores only the text, and not the options with which it was parsed.
            return check.IsOriginal || value.GetType() != typeof(Uri) ? check.Fail<Uri>() : value;
        }
    }

    private sealed class ByteArrayCopier : PartCopier<byte[]?>
    {
        public override byte[]? Copy(byte[]? value, CopyCheck? check)
        {
            if (value is null) return null;
            check?.Add(CopyCheck.ArrayBytes + (long)value.Length);
            return check is null || value.GetType() == typeof(byte[]) ? value.AsSpan().ToArray() : check.Fail<byte[]>();
        }
    }
}

/// <summary>Marks a <see cref="PartCopier{T}"/> that returns the value itself, so only a check calls it.</summary>
internal interface IImmutablePart;

/// <summary>Copies an enum, and accepts only those originals whose name or number JSON reads back.</summary>
internal sealed class EnumCopier<T>(JsonTypeInfo<T> contract) : PartCopier<T>, IImmutablePart
    where T : struct, Enum
{
    private readonly HashSet<T> _restored =
        [.. Enum.GetValues<T>().Append(default).Where(value => IsRestored(value, contract))];

    public override T Copy(T value, CopyCheck? check) =>
        check is { IsOriginal: true } && !_restored.Contains(value) ? check.Fail<T>() : value;

    private static bool IsRestored(T value, JsonTypeInfo<T> contract)
    {
        try
        {
            T copy = JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(value, contract), contract);
            return copy.Equals(value);
        }
        catch (JsonException)
        {
            return false; // The converter allows only names, and the value has none.
        }
    }
}

internal class NullableCopier<T>(PartCopier<T> content) : PartCopier<T?>
    where T : struct
{
    public override T? Copy(T? value, CopyCheck? check) => value is { } present ? content.Copy(present, check) : null;
}

internal sealed class ImmutableNullableCopier<T>(PartCopier<T> content) : NullableCopier<T>(content), IImmutablePart
    where T : struct;
