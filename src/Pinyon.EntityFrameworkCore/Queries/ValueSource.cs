using System.Collections;
using System.Data.Common;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Describes where an execution has some values: in its command, or in the rows of its result.</summary>
internal sealed class ValueSource
{
    private Func<DbCommand, IEnumerable?> _getValues = static _ => Array.Empty<object>();

    /// <summary>The columns of the result that together form each value, or none if the command has them.</summary>
    public ResultColumn[] Columns { get; private init; } = [];

    public bool IsInResult => Columns.Length > 0;

    /// <summary>Whether the source is one constant or parameter, of any type.</summary>
    public bool IsSingle { get; private init; }

    public static ValueSource FromResult(params ResultColumn[] columns) => new() { Columns = columns };

    /// <summary>Returns a source for constants and parameters, or null if any operand is something else.</summary>
    public static ValueSource? FromOperands(IReadOnlyList<SqlExpression> operands, ISqlGenerationHelper sql)
    {
        Func<DbCommand, object?>?[] getters = [.. operands.Select(operand => CreateGetter(operand, sql))];
        return getters.Contains(null)
            ? null
            : new() { _getValues = command => getters.Select(get => get!(command)), IsSingle = getters.Length == 1 };
    }

    /// <summary>Returns a source for the elements of an array parameter, or null for another operand.</summary>
    public static ValueSource? FromArray(SqlExpression operand, ISqlGenerationHelper sql) =>
        operand is SqlParameterExpression && CreateGetter(operand, sql) is { } get
            ? new() { _getValues = command => get(command) as IEnumerable }
            : null;

    /// <summary>Returns the values in a command as <see cref="TagValue"/>s, or null if that is impossible.</summary>
    public HashSet<string>? ReadCommand(DbCommand command)
    {
        if (_getValues(command) is not { } values) return null;

        HashSet<string> texts = new(StringComparer.Ordinal);
        foreach (object? value in values)
        {
            if (TagValue.TryFormat(value) is not { } text || texts.Count > DatabaseTags.MaxEntryTags) return null;
            texts.Add(text);
        }

        return texts;
    }

    private static Func<DbCommand, object?>? CreateGetter(SqlExpression operand, ISqlGenerationHelper sql)
    {
        switch (operand)
        {
            case SqlConstantExpression constant:
                object? value = TagValue.ToProviderValue(constant.Value, constant.TypeMapping);
                return _ => value;
            case SqlParameterExpression parameter:
                string name = sql.GenerateParameterName(parameter.Name);
                return command => command.Parameters.Cast<DbParameter>()
                    .FirstOrDefault(each => each.ParameterName == name)?.Value;
            default:
                return null;
        }
    }
}
