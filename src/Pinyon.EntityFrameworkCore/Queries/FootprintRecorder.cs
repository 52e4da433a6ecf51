using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Decorates the provider's SQL generator, and remembers the footprint of each generated statement.</summary>
/// <remarks>
/// A footprint belongs to the string instance that holds the SQL, so it lives as long as EF Core caches the statement.
/// A query that an interceptor has rewritten is another instance, and therefore counts as raw SQL.
/// </remarks>
internal sealed class FootprintRecorder(IQuerySqlGeneratorFactory inner, QuerySqlGeneratorDependencies dependencies)
    : IQuerySqlGeneratorFactory
{
    private static readonly ConditionalWeakTable<string, CommandFootprint> Footprints = [];

    /// <summary>Returns the footprint of a statement, which is unknown unless it stems from a LINQ query.</summary>
    public static CommandFootprint Find(string sql) =>
        Footprints.TryGetValue(sql, out CommandFootprint? footprint) ? footprint : CommandFootprint.Unknown;

    public QuerySqlGenerator Create() => new RecordingGenerator(inner.Create(), dependencies);

    private sealed class RecordingGenerator(QuerySqlGenerator inner, QuerySqlGeneratorDependencies dependencies)
        : QuerySqlGenerator(dependencies)
    {
        public override IRelationalCommand GetCommand(Expression queryExpression)
        {
            IRelationalCommand command = inner.GetCommand(queryExpression);
            var analyzer = new FootprintAnalyzer(Dependencies.SqlGenerationHelper);
            Footprints.AddOrUpdate(command.CommandText, analyzer.Analyze(queryExpression));
            return command;
        }
    }
}
