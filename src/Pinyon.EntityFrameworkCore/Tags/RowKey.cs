using System.Globalization;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Formats primary keys so that keys that are equal in the database have the same text.</summary>
/// <remarks>
/// Only integers and GUIDs qualify. A database can consider two different strings, decimals or times equal, because of
/// its collation, padding or precision.
/// </remarks>
internal static class RowKey
{
    /// <summary>Returns the text of a row's primary key, or null if the row cannot be identified.</summary>
    /// <param name="table">The row's table.</param>
    /// <param name="getValue">Returns a key column's value after any conversion, or null if it is unknown.</param>
    public static string? TryFormat(ITable table, Func<IColumn, object?> getValue)
    {
        if (table.PrimaryKey is not { } key) return null;

        string?[] parts = [.. key.Columns
            .OrderBy(column => column.Name, StringComparer.OrdinalIgnoreCase)
            .Select(column => TryFormatValue(getValue(column)))];
        return parts.Contains(null) ? null : string.Join(',', parts);
    }

    /// <summary>Applies any value converter of a mapping. Returns null if the converter takes another type.</summary>
    public static object? ToProviderValue(object? value, RelationalTypeMapping? mapping)
    {
        if (mapping?.Converter is not { } converter) return value;
        return converter.ModelClrType.IsInstanceOfType(value) ? converter.ConvertToProvider(value) : null;
    }

    private static string? TryFormatValue(object? value) =>
        value is Guid or int or long or short or byte or uint or ushort or sbyte
            ? Convert.ToString(value, CultureInfo.InvariantCulture)
            : null;
}
