using Microsoft.EntityFrameworkCore.Metadata;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Formats primary keys so that keys that are equal in the database have the same text.</summary>
internal static class RowKey
{
    private const char Separator = ',';

    /// <summary>Returns the columns of a table's primary key, in the order of their values in a key's text.</summary>
    public static IColumn[] GetColumns(ITable table) =>
        [.. (table.PrimaryKey?.Columns ?? []).OrderBy(column => column.Name, StringComparer.OrdinalIgnoreCase)];

    /// <summary>Returns the text of a row's primary key, or null if the row cannot be identified.</summary>
    /// <param name="table">The row's table.</param>
    /// <param name="getValue">Returns a key column's <see cref="TagValue"/>, or null if it is unknown.</param>
    public static string? TryFormat(ITable table, Func<IColumn, string?> getValue)
    {
        string?[] parts = Array.ConvertAll(GetColumns(table), column => getValue(column));
        return parts.Length == 0 || parts.Contains(null) ? null : Join(parts!);
    }

    /// <summary>Returns the text of a key with the given values of <see cref="GetColumns"/>.</summary>
    public static string Join(params IEnumerable<string> parts) => string.Join(Separator, parts);

    /// <summary>Returns the columns and values in the text of a key.</summary>
    public static IEnumerable<(IColumn Column, string Value)> Split(ITable table, string key) =>
        GetColumns(table).Zip(key.Split(Separator));
}
