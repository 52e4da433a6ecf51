using System.Globalization;
using Microsoft.EntityFrameworkCore.Metadata;
using Npgsql.Replication.PgOutput;
using Npgsql.Replication.PgOutput.Messages;
using Pinyon.EntityFrameworkCore.Tags;
using static Npgsql.Replication.PgOutput.Messages.RelationMessage.Column;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Translates messages of logical replication into changed rows. It reads only key columns.</summary>
/// <param name="tables">The tables of the model, whose primary keys identify rows in tags.</param>
internal sealed class ChangeDecoder(ITable[] tables)
{
    private readonly ILookup<string, ITable> _tables = tables.ToLookup(table => table.Name, StringComparer.Ordinal);

    /// <summary>Adds the rows that a message changes, if any, to <paramref name="changes"/>.</summary>
    public async ValueTask DecodeAsync(PgOutputReplicationMessage message, ChangeSet changes, CancellationToken token)
    {
        switch (message)
        {
            case InsertMessage insert:
                await AddRowAsync(insert.Relation, insert.NewRow, changes, token);
                break;
            case UpdateMessage update:
                // An update that changes the key affects two rows.
                ReplicationTuple? oldRow = (update as IndexUpdateMessage)?.Key ?? (update as FullUpdateMessage)?.OldRow;
                if (oldRow is not null) await AddRowAsync(update.Relation, oldRow, changes, token);
                await AddRowAsync(update.Relation, update.NewRow, changes, token);
                break;
            case KeyDeleteMessage delete:
                await AddRowAsync(delete.Relation, delete.Key, changes, token);
                break;
            case FullDeleteMessage delete:
                await AddRowAsync(delete.Relation, delete.OldRow, changes, token);
                break;
            case TruncateMessage truncate:
                foreach (RelationMessage relation in truncate.Relations) changes.AddRow(relation.RelationName, null);
                break;
        }
    }

    // A key that the model declares as another type has no row tags, so its value does not matter.
    private static object? ParseKey(string text)
    {
        if (Guid.TryParse(text, out Guid guid)) return guid;
        return long.TryParse(text, CultureInfo.InvariantCulture, out long number) ? number : null;
    }

    private async ValueTask AddRowAsync(
        RelationMessage relation, ReplicationTuple row, ChangeSet changes, CancellationToken token)
    {
        if (changes.HasUnknownRows(relation.RelationName)) return;

        ITable[] candidates = [.. _tables[relation.RelationName]
            .Where(table => table.Schema is null || table.Schema == relation.Namespace)];
        string? key = candidates is [var table] ? await ReadKeyAsync(table, relation, row, token) : null;
        changes.AddRow(relation.RelationName, key);
    }

    private static async ValueTask<string?> ReadKeyAsync(
        ITable table, RelationMessage relation, ReplicationTuple row, CancellationToken token)
    {
        Dictionary<string, object?> values = new(StringComparer.Ordinal);
        int index = 0;
        await foreach (ReplicationValue value in row.WithCancellation(token))
        {
            // PostgreSQL reports a column's previous value only if the column belongs to the replica identity.
            RelationMessage.Column column = relation.Columns[index++];
            if (!column.Flags.HasFlag(ColumnFlags.PartOfKey) || value.Kind is not TupleDataKind.TextValue) continue;
            if (table.PrimaryKey?.Columns.Any(key => key.Name == column.ColumnName) is not true) continue;
            values[column.ColumnName] = ParseKey(await value.Get<string>(token));
        }

        return RowKey.TryFormat(table, column => values.GetValueOrDefault(column.Name));
    }
}
