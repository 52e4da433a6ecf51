using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests a kind of join that EF Core lacks, and that a library adds.</summary>
public sealed class UnknownJoinTests
{
    [Fact]
    public async Task A_query_with_an_unknown_join_depends_on_its_tables_and_on_no_others()
    {
        await using Shop shop = await Shop.StartAsync();
        var options = new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>())
            .ReplaceService<IRelationalParameterBasedSqlProcessorFactory, ProcessorFactory>();
        await using var db = new ShopContext(options.Options);
        await db.Offers.Where(offer => offer.Id == 2).ExecuteUpdateAsync(set => set.SetProperty(o => o.Shelf, 2));
        int count = await CountAsync();
        await db.Stocks.ExecuteDeleteAsync();
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("rows")).Found.ShouldBeTrue();

        db.Add(Offer.Create(9));
        await db.SaveChangesAsync();

        (await CountAsync()).ShouldBe(count + 1);

        // An inner join would return only the offers of shelf 2, where every brand has one. Offer 9 is on shelf 1.
        Task<int> CountAsync() => shop.ReadAsync("rows", _ => db.Brands
            .Join(db.Offers, b => new { b.Id, Shelf = 2 }, o => new { Id = o.BrandId, o.Shelf }, (b, o) => o.Id)
            .ToList().Count);
    }

    private sealed class ProcessorFactory(RelationalParameterBasedSqlProcessorDependencies dependencies)
        : IRelationalParameterBasedSqlProcessorFactory
    {
        public RelationalParameterBasedSqlProcessor Create(RelationalParameterBasedSqlProcessorParameters parameters) =>
            new Processor(dependencies, parameters);
    }

    private sealed class Processor(
        RelationalParameterBasedSqlProcessorDependencies dependencies,
        RelationalParameterBasedSqlProcessorParameters parameters)
        : RelationalParameterBasedSqlProcessor(dependencies, parameters)
    {
        public override Expression Process(Expression queryExpression, ParametersCacheDecorator parametersDecorator) =>
            new JoinReplacer().Visit(base.Process(queryExpression, parametersDecorator));
    }

    private sealed class JoinReplacer : ExpressionVisitor
    {
        protected override Expression VisitExtension(Expression node) => node is InnerJoinExpression join
            ? new FullJoin(join.Table, join.JoinPredicate)
            : base.VisitExtension(node);
    }

    private sealed class FullJoin(TableExpressionBase table, SqlExpression predicate)
        : PredicateJoinExpressionBase(table, predicate, prunable: false)
    {
        public override FullJoin Update(TableExpressionBase table, SqlExpression joinPredicate) =>
            table.Equals(Table) && joinPredicate.Equals(JoinPredicate) ? this : new(table, joinPredicate);

        public override FullJoin Update(TableExpressionBase table) => Update(table, JoinPredicate);

        public override Expression Quote() => throw new NotSupportedException();

        protected override FullJoin WithAnnotations(IReadOnlyDictionary<string, IAnnotation> annotations) => this;

        protected override void Print(ExpressionPrinter expressionPrinter) => expressionPrinter.Append("FULL JOIN");

        protected override Expression Accept(ExpressionVisitor visitor)
        {
            if (visitor is not QuerySqlGenerator) return base.Accept(visitor);

            visitor.Visit(new SqlFragmentExpression("FULL JOIN "));
            visitor.Visit(Table);
            visitor.Visit(new SqlFragmentExpression(" ON "));
            visitor.Visit(JoinPredicate);
            return this;
        }
    }
}
