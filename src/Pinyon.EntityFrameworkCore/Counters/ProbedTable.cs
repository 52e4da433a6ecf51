using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The SQL with which a <see cref="NewValueProbe"/> reads one table of a model. Immutable.</summary>
internal sealed class ProbedTable
{
    private static readonly ConditionalWeakTable<ITable, ProbedTable> Latest = [];

    private readonly List<CatalogColumn> _columns;
    private readonly bool _isReadable;

    private ProbedTable(ITable table, List<CatalogColumn> columns)
    {
        Table = table;
        _columns = columns;
        IColumn[] keys = RowKey.GetColumns(table);
        string[] tagColumns = [.. columns.Where(column => column.CanBeTag).Select(column => column.Name)];
        KeyColumns = Array.ConvertAll(keys, key => (Qualify(key.Name), IsGuid(key) ? "uuid" : "int8"));
        ValueColumns = [.. tagColumns.Except(keys.Select(key => key.Name))];

        string name = table.Schema is null ? Quote(table.Name) : $"{Quote(table.Schema)}.{Quote(table.Name)}";
        IEnumerable<string> fields = KeyColumns.Select(key => key.Sql).Concat(ValueColumns.Select(Qualify));
        RowQuery = $"SELECT ROW({string.Join(", ", fields)}) FROM {name} t";

        // A row of nulls shows the names of the columns in JSON. Its binary form has their number, and then the type
        // and the length -1 of each. A query of pg_attribute would take three times as long.
        string nulls = $"json_populate_record(NULL::{name}, '{{}}')";
        SignatureSql = $"row_to_json({nulls}), encode(record_send({nulls}), 'hex')";
        Signature = $"{{{string.Join(',', columns.Select(column => $"\"{column.Name}\":null"))}}}{columns.Count:x8}"
            + string.Concat(columns.Select(column => $"{column.Type:x8}ffffffff"));

        // The model can map an integer to a column of another type. The system column xmin is never a tag.
        bool hasAllColumns = table.Columns.Where(column => TagValue.MayQualify(column) && column.Name is not "xmin")
            .All(column => tagColumns.Contains(column.Name));

        // A scan of the table could exceed a timeout, which the DO statement does not catch.
        bool isQuick = columns.Exists(column => column.AvoidsScan && keys.Any(key => key.Name == column.Name));

        // A dollar sign in a name could end the text of the DO statement, and JSON would escape the other characters.
        bool hasPlainNames = !RowQuery.Contains('$', StringComparison.Ordinal)
            && !columns.Exists(column => column.Name.Any(each => each is '"' or '\\' or < ' '));
        _isReadable = RowKey.IdentifiesRow(table) && hasAllColumns && isQuick && hasPlainNames;
    }

    public ITable Table { get; }

    /// <summary>The columns of a <see cref="RowKey"/>, each with the type to which its values are cast.</summary>
    public (string Sql, string Type)[] KeyColumns { get; }

    /// <summary>The names of the other integer and GUID columns, even if the model lacks them.</summary>
    public string[] ValueColumns { get; }

    public bool HasValues => ValueColumns.Length > 0;

    /// <summary>Selects the key and then the values of each row, and has no condition yet.</summary>
    public string RowQuery { get; }

    /// <summary>Expressions whose concatenation describes the columns that the table has now.</summary>
    public string SignatureSql { get; }

    /// <summary>The result of <see cref="SignatureSql"/> while the table is as the catalog says.</summary>
    public string Signature { get; }

    /// <summary>Returns null if the table must be read after the commit.</summary>
    public static ProbedTable? Find(ITable table, TableCatalog catalog)
    {
        if (catalog.FindColumns(table.Name) is not { } columns) return null;
        if (!Latest.TryGetValue(table, out ProbedTable? probed) || !probed._columns.SequenceEqual(columns))
        {
            probed = new ProbedTable(table, columns);
            Latest.AddOrUpdate(table, probed);
        }

        return probed._isReadable ? probed : null;
    }

    private static bool IsGuid(IColumn column) => TagValue.GetProviderType(column.StoreTypeMapping) == typeof(Guid);

    private static string Qualify(string column) => $"t.{Quote(column)}";

    private static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}
