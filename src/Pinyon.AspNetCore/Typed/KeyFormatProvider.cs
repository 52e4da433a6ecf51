using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Chooses the format of a key type: the application's, or else a built-in one.</summary>
/// <remarks>The texts are stored, and shared between releases, so a built-in format must never change.</remarks>
/// <param name="services">The application's services, which have each registered format under its key type.</param>
/// <param name="group">The name of the group, for errors.</param>
internal sealed class KeyFormatProvider(IServiceProvider services, string group)
{
    private const string LocalSuffix = "L";

    private static readonly Func<CacheKey, string?> OnePartition = static _ => "";

    private static readonly Dictionary<Type, KeyFormat> BuiltIn = new()
    {
        [typeof(string)] = new KeyFormat<string>(static key => key, static text => text) { ComparesKeys = true },
        [typeof(int)] = Create<int>(),
        [typeof(long)] = Create<long>(),
        [typeof(short)] = Create<short>(),
        [typeof(sbyte)] = Create<sbyte>(),
        [typeof(uint)] = Create<uint>(),
        [typeof(ulong)] = Create<ulong>(),
        [typeof(ushort)] = Create<ushort>(),
        [typeof(byte)] = Create<byte>(),
        [typeof(Guid)] = Create<Guid>(),
        [typeof(DateOnly)] = Create<DateOnly>("O"),
        [typeof(TimeOnly)] = Create<TimeOnly>("O"),
        [typeof(TimeSpan)] = Create<TimeSpan>("c"),
        [typeof(char)] = Create<char>(merges: false),

        // Equal values of these types can have different bits. The decimals 1.0 and 1 are one key.
        [typeof(decimal)] = Create<decimal>("0.############################", comparesKeys: false, merges: false),
        [typeof(DateTimeOffset)] = Create<DateTimeOffset>("O", comparesKeys: false),
        [typeof(DateTime)] = new KeyFormat<DateTime>(FormatDateTime, ParseDateTime) { MergeLoadsBy = OnePartition },
    };

    /// <summary>Returns the format of a type.</summary>
    /// <typeparam name="T">
    /// The type itself, or <see cref="object"/> for a part of a tuple, since native AOT cannot create generic types.
    /// </typeparam>
    /// <exception cref="InvalidOperationException">The type has no format.</exception>
    public KeyFormat Get<T>(Type type)
        where T : notnull
    {
        if ((services.GetKeyedService<KeyFormat>(type) ?? BuiltIn.GetValueOrDefault(type)) is { } known) return known;
        if (type.IsEnum) return CreateForEnum<T>(type);
        if (TupleKeyFormat.IsTuple(type))
        {
            KeyFormat<object>[] parts = [.. type.GenericTypeArguments.Select(part => Get<object>(part).Box())];
            return TupleKeyFormat.Create<T>(type, parts);
        }

        return FindParsable(type) ?? throw new InvalidOperationException(
            $"The group '{group}' cannot store keys of the type {type} as text. Use a string, an integer, an enum, a "
            + "Guid, a date, a time, or a tuple of two to seven of these, or call AddKeyFormat with a formatter and a "
            + "parser. A type that is IParsable and IFormattable needs that call only with trimming or native AOT. The "
            + "key is the loader's first parameter, and a loader that takes a list of keys needs AddBatchGroup.");
    }

    private static KeyFormat<T> Create<T>(string? pattern = null, bool comparesKeys = true, bool merges = true)
        where T : IFormattable, IParsable<T> =>
        new(key => key.ToString(pattern, CultureInfo.InvariantCulture), Parse<T>)
        {
            ComparesKeys = comparesKeys,
            MergeLoadsBy = merges ? OnePartition : null,
        };

    private static CheckedKeyFormat<T> CreateChecked<T>()
        where T : IFormattable, IParsable<T> =>
        new(static key => key.ToString(format: null, CultureInfo.InvariantCulture), Parse<T>);

    private static T Parse<T>(string text)
        where T : IParsable<T> => T.Parse(text, CultureInfo.InvariantCulture);

    private static KeyFormat<T> CreateForEnum<T>(Type type)
        where T : notnull
    {
        var names = Enum.GetNames(type).Select(ParseName).Distinct().ToDictionary(key => key, key => key.ToString()!);
        return new(key => names.GetValueOrDefault(key) ?? key.ToString()!, ParseName)
        {
            ComparesKeys = true,
            MergeLoadsBy = OnePartition,
        };

        T ParseName(string text) => (T)Enum.Parse(type, text);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed interface fails at startup.")]
    [UnconditionalSuppressMessage("Trimming", "IL2060", Justification = "The type parameter has no annotation.")]
    private static KeyFormat? FindParsable(Type type)
    {
        if (!RuntimeFeature.IsDynamicCodeSupported) return null;
        if (!type.IsAssignableTo(typeof(IFormattable)) || !type.GetInterfaces().Any(ParsesType)) return null;

        return (KeyFormat?)typeof(KeyFormatProvider)
            .GetMethod(nameof(CreateChecked), BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(type)
            .Invoke(obj: null, parameters: null);

        bool ParsesType(Type contract) => contract.GenericTypeArguments is [var parsed]
            && parsed == type
            && contract.GetGenericTypeDefinition() == typeof(IParsable<>);
    }

    // The round-trip format would give a local time the offset of this machine's time zone.
    private static string FormatDateTime(DateTime key) => key.Kind is DateTimeKind.Local
        ? FormatDateTime(DateTime.SpecifyKind(key, DateTimeKind.Unspecified)) + LocalSuffix
        : key.ToString("O", CultureInfo.InvariantCulture);

    private static DateTime ParseDateTime(string text) => text.EndsWith(LocalSuffix, StringComparison.Ordinal)
        ? DateTime.SpecifyKind(ParseRoundTrip(text[..^LocalSuffix.Length]), DateTimeKind.Local)
        : ParseRoundTrip(text);

    private static DateTime ParseRoundTrip(string text) =>
        DateTime.ParseExact(text, "O", CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind);
}
