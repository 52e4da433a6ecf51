using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Decorates the provider's SQL generator, and remembers the footprint of each generated statement.</summary>
/// <remarks>
/// A footprint belongs to the string instance that holds the SQL, so it lives as long as EF Core caches the statement.
/// A query that an interceptor has rewritten counts as raw SQL, unless it has only put comments around the SQL.
/// </remarks>
internal sealed partial class FootprintRecorder(
    IQuerySqlGeneratorFactory inner, QuerySqlGeneratorDependencies dependencies) : IQuerySqlGeneratorFactory
{
    private static readonly ConditionalWeakTable<string, CommandFootprint> Footprints = [];

    // Only PostgreSQL nests comments, and MySQL executes those that begin with an exclamation mark.
    [GeneratedRegex(
        @"\A(?>[\s;]|--[^\r\n]*\r?\n|/\*(?!M?!)(?>(?!/\*|\*/)[\s\S])*\*/)*\z",
        RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex Comments { get; }

    /// <summary>Returns the footprint of a statement, whose tables are unknown unless it stems from LINQ.</summary>
    public static CommandFootprint Find(string sql) => Footprints.TryGetValue(sql, out CommandFootprint? footprint)
        ? footprint
        : CommandFootprint.Unknown with { ReadsClock = ChangesWithTime(sql) };

    /// <summary>Returns the footprint of a statement that interceptors may have changed.</summary>
    /// <param name="generated">The SQL that EF Core has generated.</param>
    /// <param name="sent">The SQL that was sent to the database.</param>
    public static CommandFootprint Find(string generated, string sent)
    {
        int start = ReferenceEquals(generated, sent) ? -1 : sent.IndexOf(generated, StringComparison.Ordinal);
        bool hasOnlyComments = start >= 0
            && Comments.IsMatch(sent.AsSpan(0, start))
            && Comments.IsMatch($"{sent.AsSpan(start + generated.Length)}\n");
        return Find(hasOnlyComments ? generated : sent);
    }

    /// <summary>Returns whether a statement lacks a footprint because its context has another SQL generator.</summary>
    public static bool IsBypassed(DbContext context, string sql) =>
        !Footprints.TryGetValue(sql, out _) && context.GetService<IQuerySqlGeneratorFactory>() is not FootprintRecorder;

    /// <summary>Returns whether the result of a statement can change without a commit.</summary>
    public static bool ChangesWithTime(string sql) => DatabaseClock.IsReadBy(sql) || FullTextSearch.IsUsedBy(sql);

    public QuerySqlGenerator Create() => new RecordingGenerator(inner.Create(), dependencies);

    private sealed class RecordingGenerator(QuerySqlGenerator inner, QuerySqlGeneratorDependencies dependencies)
        : QuerySqlGenerator(dependencies)
    {
        public override IRelationalCommand GetCommand(Expression queryExpression)
        {
            IRelationalCommand command = inner.GetCommand(queryExpression);
            var analyzer = new FootprintAnalyzer(Dependencies.SqlGenerationHelper);
            bool readsClock = ChangesWithTime(command.CommandText);
            CommandFootprint footprint = analyzer.Analyze(queryExpression) with { ReadsClock = readsClock };
            Footprints.AddOrUpdate(command.CommandText, footprint);
            return command;
        }
    }
}
