using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The SQL with which a <see cref="NewValueProbe"/> reads one table of a model. Immutable.</summary>
/// <remarks>
/// The catalog names the columns and may be old, so each save checks the table while its own lock prevents a change:
/// a change of a column's type rewrites the table into another file, a renamed or dropped column has another name under
/// its number, and a new column takes the next number, because numbers are never reused. These functions use the
/// session's catalog cache. A query of <c>pg_attribute</c> would take three times as long.
/// </remarks>
internal sealed class ProbedTable
{
    /// <summary>The object ID of <c>pg_class</c>.</summary>
    private const string TableClass = "'1259'";

    private ProbedTable(ITable table, List<CatalogColumn> columns, DatabasePositions positions)
    {
        Table = table;
        IColumn[] keys = RowKey.GetColumns(table);
        CatalogColumn[] tagColumns = [.. columns.Where(column => column.CanBeTag)];
        KeyColumns = Array.ConvertAll(keys, key => (Qualify(key.Name), IsGuid(key) ? "uuid" : "int8"));
        ValueColumns = [.. tagColumns.Select(column => column.Name).Except(keys.Select(key => key.Name))];

        string name = table.Schema is null ? Quote(table.Name) : $"{Quote(table.Schema)}.{Quote(table.Name)}";
        IEnumerable<string> fields = KeyColumns.Select(key => key.Sql).Concat(ValueColumns.Select(Qualify));
        RowQuery = $"SELECT ROW({string.Join(", ", fields)}) FROM ONLY {name} t";

        // An interceptor may have directed the write to another schema, because the role may not use this one.
        string lookup = table.Schema is null
            ? $"to_regclass({ToLiteral(name)})"
            : $"to_regclass(CASE WHEN has_schema_privilege(to_regnamespace({ToLiteral(Quote(table.Schema))}), 'USAGE') "
                + $"THEN {ToLiteral(name)} END)";

        // If several schemas have such a table, the session's search path can choose among them.
        uint[] ids = positions.Catalog.GetStorage(table.Name);
        string id = ids is [var only] ? $"'{only}'::oid" : lookup;
        string files = string.Join(',', ids.Select(each => positions.Counters.GetValueOrDefault(each).File));
        IEnumerable<string> currentNames = tagColumns.Select(column => column.Number).Append(columns.Count + 1)
            .Select(number => $"(pg_identify_object_as_address({TableClass}, {id}, {number})).object_names[3]");
        string knownNames = $"{{{string.Join(',', tagColumns.Select(column => Quote(column.Name)))},NULL}}";
        IsUnchangedSql = $"pg_relation_filenode({lookup}) = ANY ('{{{files}}}') "
            + $"AND ARRAY[{string.Join(", ", currentNames)}] = {ToLiteral(knownNames)}";

        // A serializable read would take predicate locks, which can make this or other transactions fail.
        MayReadSql = $"has_table_privilege({id}, 'SELECT') AND NOT row_security_active({id}) "
            + "AND current_setting('transaction_isolation') <> 'serializable'";
    }

    public ITable Table { get; }

    /// <summary>The columns of a <see cref="RowKey"/>, each with the type to which its values are cast.</summary>
    public (string Sql, string Type)[] KeyColumns { get; }

    /// <summary>The names of the other integer and GUID columns, even if the model lacks them.</summary>
    public string[] ValueColumns { get; }

    public bool HasValues => ValueColumns.Length > 0;

    /// <summary>Selects the key and then the values of each row, and has no condition yet.</summary>
    public string RowQuery { get; }

    /// <summary>A condition that holds while the table has the integer and GUID columns of the catalog.</summary>
    public string IsUnchangedSql { get; }

    /// <summary>A condition that holds if the session can run the <see cref="RowQuery"/> without harm.</summary>
    public string MayReadSql { get; }

    /// <summary>Returns null if the table must be read after the commit.</summary>
    public static ProbedTable? TryCreate(ITable table, DatabasePositions positions)
    {
        if (!RowKey.IdentifiesRow(table) || positions.Catalog.FindColumns(table.Name) is not { } columns) return null;

        // The model can map an integer to a column of another type. The system column xmin is never a tag.
        bool hasAllColumns = table.Columns.Where(column => TagValue.MayQualify(column) && column.Name is not "xmin")
            .All(mapped => columns.Exists(column => column.CanBeTag && column.Name == mapped.Name));

        // A scan of the table could exceed the save's timeout.
        IColumn[] keys = RowKey.GetColumns(table);
        bool isQuick = columns.Exists(column => column.AvoidsScan && keys.Any(key => key.Name == column.Name));

        // The meaning of a backslash depends on the session's settings, and an array would need one before a quote.
        bool hasPlainNames = columns.Select(column => column.Name).Append($"{table.Schema}{table.Name}")
            .All(name => !name.AsSpan().ContainsAny('"', '\\'));
        bool isReadable = hasAllColumns && isQuick && hasPlainNames && !columns.Exists(column => column.IsIrregular);
        return isReadable ? new ProbedTable(table, columns, positions) : null;
    }

    private static bool IsGuid(IColumn column) => TagValue.GetProviderType(column.StoreTypeMapping) == typeof(Guid);

    private static string Qualify(string column) => $"t.{Quote(column)}";

    private static string Quote(string name) => $"\"{name}\"";

    private static string ToLiteral(string text) => $"'{text.Replace("'", "''", StringComparison.Ordinal)}'";
}
