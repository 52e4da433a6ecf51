using System.Data.Common;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>An integer or GUID column of a statement's result.</summary>
internal readonly record struct ResultColumn(int Ordinal, bool IsGuid);

/// <summary>Collects the distinct values of some sources during one execution of a statement.</summary>
internal sealed class ExecutionValues
{
    /// <summary>The sources whose values have been readable, and few enough, so far.</summary>
    private readonly Dictionary<ValueSource, HashSet<string>> _values = [];

    private readonly IReadOnlyList<ReaderColumn?>? _bufferedColumns;

    /// <summary>Reads the parameters at once, because the application can change a list while it enumerates.</summary>
    /// <param name="sources">The sources.</param>
    /// <param name="command">The command.</param>
    /// <param name="bufferedColumns">The columns that EF Core has buffered, or null if it streams the result.</param>
    public ExecutionValues(
        IEnumerable<ValueSource> sources, DbCommand command, IReadOnlyList<ReaderColumn?>? bufferedColumns = null)
    {
        _bufferedColumns = bufferedColumns;
        foreach (ValueSource source in sources)
        {
            if (source.ReadCommand(command) is { } values) _values[source] = values;
        }
    }

    /// <summary>Whether all rows of the result have been added.</summary>
    public bool IsComplete { get; set; }

    /// <summary>Returns the values of a source as <see cref="RowKey"/>s, or null if they are unknown.</summary>
    public IReadOnlyCollection<string>? Find(ValueSource? source) =>
        source is null || (source.IsInResult && !IsComplete) ? null : _values.GetValueOrDefault(source);

    /// <summary>Records the current row of the result.</summary>
    public void Add(DbDataReader row)
    {
        foreach ((ValueSource source, HashSet<string> values) in _values)
        {
            if (!source.IsInResult) continue;

            bool isKnown = TryAdd(row, source.Columns, values) && values.Count <= DatabaseTags.MaxEntryTags;
            if (!isKnown) _values.Remove(source);
        }
    }

    private bool TryAdd(DbDataReader row, ResultColumn[] columns, HashSet<string> values)
    {
        var parts = new string[columns.Length];
        for (int i = 0; i < parts.Length; i++)
        {
            (int ordinal, bool isGuid) = columns[i];
            if (_bufferedColumns is not null && _bufferedColumns[ordinal] is null) return false;

            // An outer join has found no row. A buffer knows the nulls only of the columns that can have any.
            if (_bufferedColumns?[ordinal]!.IsNullable is not false && row.IsDBNull(ordinal)) return true;
            if (TagValue.TryFormat(isGuid ? row.GetGuid(ordinal) : row.GetValue(ordinal)) is not { } text) return false;
            parts[i] = text;
        }

        values.Add(RowKey.Join(parts));
        return true;
    }
}
