using System.Globalization;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Formats the column values that can be part of a tag.</summary>
/// <remarks>
/// Only integers and GUIDs qualify. A database can consider two different strings, decimals or times equal, because of
/// its collation, padding or precision.
/// </remarks>
internal static class TagValue
{
    private static readonly Type[] ClrTypes =
    [
        typeof(Guid), typeof(int), typeof(long), typeof(short), typeof(byte), typeof(uint), typeof(ushort),
        typeof(sbyte),
    ];

    private static readonly string[] StoreTypes =
        ["tinyint", "smallint", "int", "integer", "bigint", "uuid", "uniqueidentifier"];

    /// <summary>Returns the text of a value after any conversion, or null if the value does not qualify.</summary>
    public static string? TryFormat(object? value) =>
        value is not null && Qualifies(value.GetType()) ? Convert.ToString(value, CultureInfo.InvariantCulture) : null;

    /// <summary>Converts a database's own text for a value, or returns null if the value does not qualify.</summary>
    public static string? TryParse(string? text)
    {
        if (Guid.TryParse(text, out Guid guid)) return TryFormat(guid);

        bool isNumber = decimal.TryParse(text, CultureInfo.InvariantCulture, out decimal number);
        return isNumber && decimal.IsInteger(number) ? number.ToString("F0", CultureInfo.InvariantCulture) : null;
    }

    /// <summary>Applies any value converter of a mapping. Returns null if the converter takes another type.</summary>
    public static object? ToProviderValue(object? value, RelationalTypeMapping? mapping)
    {
        if (mapping?.Converter is not { } converter) return value;
        return converter.ModelClrType.IsInstanceOfType(value) ? converter.ConvertToProvider(value) : null;
    }

    /// <summary>Returns the type in which a driver exchanges the values of a mapping.</summary>
    public static Type GetProviderType(RelationalTypeMapping mapping)
    {
        Type type = mapping.Converter?.ProviderClrType ?? mapping.ClrType;
        return Nullable.GetUnderlyingType(type) ?? type;
    }

    public static bool Qualifies(RelationalTypeMapping mapping) => Qualifies(GetProviderType(mapping));

    /// <summary>Returns whether this model, or another one, can use a column as a tag.</summary>
    /// <remarks>The store type counts too, because this model may convert the column to text.</remarks>
    public static bool MayQualify(IColumn column) =>
        Qualifies(column.StoreTypeMapping) || IsQualifyingStoreType(column.StoreTypeMapping.StoreTypeNameBase);

    /// <summary>Returns whether a database's name for a type stands for integers or GUIDs.</summary>
    public static bool IsQualifyingStoreType(string name) =>
        StoreTypes.Contains(name, StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns whether every writer reports a column's new values, even if its model lacks it.</summary>
    /// <remarks>SQLite stores GUIDs as text. PostgreSQL's log omits computed columns.</remarks>
    public static bool IsReportedByWriters(IColumn column)
    {
        RelationalTypeMapping mapping = column.StoreTypeMapping;
        bool isSqliteGuid = mapping.StoreType is "TEXT" && GetProviderType(mapping) == typeof(Guid);
        bool isComputed =
            column.PropertyMappings.Any(each => each.Property.ValueGenerated.HasFlag(ValueGenerated.OnUpdate));
        return Qualifies(mapping) && !isComputed && (isSqliteGuid || IsQualifyingStoreType(mapping.StoreTypeNameBase));
    }

    private static bool Qualifies(Type type) => Array.IndexOf(ClrTypes, type) >= 0;
}
