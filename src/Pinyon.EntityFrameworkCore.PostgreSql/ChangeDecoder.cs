using Microsoft.EntityFrameworkCore.Metadata;
using Npgsql.Replication.PgOutput;
using Npgsql.Replication.PgOutput.Messages;
using Pinyon.EntityFrameworkCore.Tags;
using static Npgsql.Replication.PgOutput.Messages.RelationMessage.Column;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Translates logical replication into changed rows. It reads only integers and GUIDs.</summary>
/// <param name="tables">The tables of the model, whose primary keys identify rows in tags.</param>
/// <param name="ignored">The names of the tables whose rows are ignored.</param>
internal sealed class ChangeDecoder(ITable[] tables, string[] ignored)
{
    // PostgreSQL's IDs of types. A user's type may be a domain over one of the others.
    private const uint Int8 = 20;
    private const uint Int2 = 21;
    private const uint Int4 = 23;
    private const uint Uuid = 2950;
    private const uint FirstUserType = 16384;

    /// <summary>An upper bound on the text of an integer or a GUID.</summary>
    private const int MaxValueBytes = 64;

    private readonly ILookup<string, ITable> _tables = tables.ToLookup(table => table.Name, StringComparer.Ordinal);

    /// <summary>Adds the rows that a message changes, if any, to <paramref name="changes"/>.</summary>
    public async ValueTask DecodeAsync(PgOutputReplicationMessage message, ChangeSet changes, CancellationToken token)
    {
        switch (message)
        {
            case InsertMessage insert:
                await AddRowAsync(insert.Relation, insert.NewRow, isNew: true, changes, token);
                break;
            case UpdateMessage update:
                // An update that changes the key affects two rows.
                ReplicationTuple? oldRow = (update as IndexUpdateMessage)?.Key ?? (update as FullUpdateMessage)?.OldRow;
                if (oldRow is not null) await AddRowAsync(update.Relation, oldRow, isNew: false, changes, token);
                await AddRowAsync(update.Relation, update.NewRow, isNew: true, changes, token);
                break;
            case KeyDeleteMessage delete:
                await AddRowAsync(delete.Relation, delete.Key, isNew: false, changes, token);
                break;
            case FullDeleteMessage delete:
                await AddRowAsync(delete.Relation, delete.OldRow, isNew: false, changes, token);
                break;
            case TruncateMessage truncate:
                foreach (RelationMessage relation in truncate.Relations)
                {
                    changes.AddUnknownRows(relation.RelationName, ChangeNotices.UnknownKey);
                }

                break;
        }
    }

    private static bool MayQualify(RelationMessage.Column column, ITable table) =>
        column.DataTypeId is Int2 or Int4 or Int8 or Uuid or >= FirstUserType
        || (table.FindColumn(column.ColumnName) is { } mapped && TagValue.Qualifies(mapped.StoreTypeMapping));

    // Returns the columns that can be part of a tag, by name. A column that is null or does not qualify has null.
    private static async ValueTask<Dictionary<string, string?>> ReadAsync(
        ITable table, RelationMessage relation, ReplicationTuple row, CancellationToken token)
    {
        Dictionary<string, string?> values = new(StringComparer.Ordinal);
        int index = 0;
        await foreach (ReplicationValue value in row.WithCancellation(token))
        {
            RelationMessage.Column column = relation.Columns[index++];
            if (!MayQualify(column, table)) continue;

            bool isShortText = value is { Kind: TupleDataKind.TextValue, Length: <= MaxValueBytes };
            values[column.ColumnName] = isShortText ? TagValue.TryParse(await value.Get<string>(token)) : null;
        }

        return values;
    }

    private async ValueTask AddRowAsync(
        RelationMessage relation, ReplicationTuple row, bool isNew, ChangeSet changes, CancellationToken token)
    {
        string name = relation.RelationName;
        string schema = relation.Namespace;
        if (changes.HasUnknownRows(name) || ignored.Contains(name)) return;

        // PostgreSQL reports a column's previous value only if the column belongs to the replica identity.
        ITable[] candidates = [.. _tables[name].Where(each => (each.Schema ?? schema) == schema)];
        if (candidates is not [var table] || !RowKey.GetColumns(table).All(IsInIdentity))
        {
            changes.AddUnknownRows(name, ChangeNotices.UnknownKey);
            return;
        }

        Dictionary<string, string?> values = await ReadAsync(table, relation, row, token);
        if (RowKey.TryFormat(table, column => values.GetValueOrDefault(column.Name)) is not { } key)
        {
            changes.AddUnknownRows(name, ChangeNotices.UnknownKey);
            return;
        }

        changes.AddRow(table, key);
        if (isNew && RowKey.IdentifiesRow(table)) AddValues(table, values, changes);

        bool IsInIdentity(IColumn key) =>
            relation.Columns.Any(each => each.ColumnName == key.Name && each.Flags.HasFlag(ColumnFlags.PartOfKey));
    }

    private static void AddValues(ITable table, Dictionary<string, string?> values, ChangeSet changes)
    {
        // A publication can omit columns.
        if (table.Columns.Any(column => !values.ContainsKey(column.Name) && TagValue.IsReportedByWriters(column)))
        {
            changes.AddUnknownValue(table.Name);
        }

        foreach ((string column, string? value) in values)
        {
            bool isKey = table.PrimaryKey!.Columns.Any(key => key.Name == column);
            if (value is not null && !isKey) changes.AddValue(table.Name, column, value);
        }
    }
}
