using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Formats primary keys so that keys that are equal in the database have the same text.</summary>
/// <remarks>
/// A key's text omits the columns that are never tags, such as strings. Several rows can share such a partial key, so
/// it has no row tag, and only supplies the values of its parts.
/// </remarks>
internal static class RowKey
{
    private const char Separator = ',';

    private static readonly ConditionalWeakTable<ITable, IColumn[]> KeyColumns = [];

    /// <summary>Returns the primary key's columns that a key's text contains, in the order of their values.</summary>
    public static IColumn[] GetColumns(ITable table) => KeyColumns.GetValue(table, static table =>
    [
        .. (table.PrimaryKey?.Columns ?? []).Where(TagValue.MayQualify)
            .OrderBy(column => column.Name, StringComparer.OrdinalIgnoreCase),
    ]);

    /// <summary>Returns whether the text of a table's key contains all columns of the primary key.</summary>
    public static bool IdentifiesRow(ITable table) => table.PrimaryKey?.Columns.Count == GetColumns(table).Length;

    /// <summary>Returns the text of a row's primary key, or null if it is unknown or empty.</summary>
    /// <param name="table">The row's table.</param>
    /// <param name="getValue">Returns a key column's <see cref="TagValue"/>, or null if it is unknown.</param>
    public static string? TryFormat(ITable table, Func<IColumn, string?> getValue)
    {
        IColumn[] columns = GetColumns(table);
        if (columns is [var single]) return getValue(single);

        string?[] parts = [.. columns.Select(getValue)];
        return parts.Length == 0 || parts.Contains(null) ? null : Join(parts!);
    }

    /// <summary>Returns the text of a key with the given values of <see cref="GetColumns"/>.</summary>
    public static string Join(params IEnumerable<string> parts) => string.Join(Separator, parts);

    /// <summary>Returns the columns and values in the text of a key.</summary>
    public static IEnumerable<(IColumn Column, string Value)> Split(ITable table, string key) =>
        GetColumns(table).Zip(key.Split(Separator));
}
