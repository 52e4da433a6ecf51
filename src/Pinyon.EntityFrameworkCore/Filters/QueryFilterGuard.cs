using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.Context;

namespace Pinyon.EntityFrameworkCore.Filters;

/// <summary>
/// Fails a <see cref="GuardedLoad"/> whose query has a filter that reads a value from its context. A loader has no
/// request, so such a filter could show the rows of all tenants, or those of a pooled context's last user.
/// </summary>
/// <remarks>
/// Only the compilation of a query knows which filters apply, but EF Core reuses the result, inside and outside of
/// loads. So the check becomes a part of the compiled query, as a parameter that each execution evaluates.
/// </remarks>
internal sealed class QueryFilterGuard(
    IQueryTranslationPreprocessorFactory inner, QueryTranslationPreprocessorDependencies dependencies)
    : IQueryTranslationPreprocessorFactory
{
    private static readonly Dependency RefusedQuery = Dependency.Unshareable(
        "query_filter", "The factory ran in a group's loader, and a query failed because of its query filter.");

    /// <summary>The load of the current query, or null. A factory that a loader has called can outlive it.</summary>
    public static GuardedLoad? Load => GuardedLoad.Running ?? FactoryScope.CurrentCaller?.Load;

    /// <summary>Throws if the current query belongs to a guarded load, and a filter reads a value.</summary>
    /// <param name="parameter">The <see cref="FilterValueFinder.Parameter"/>.</param>
    /// <param name="context">The type of the query's context.</param>
    /// <param name="advice">Further sentences for the error, each after a space.</param>
    public static void Check(string? parameter, Type context, string advice = "")
    {
        if (parameter is null || Load is not { } load) return;

        // A factory that catches the exception must not cache its result either.
        if (FactoryScope.CurrentCaller is not null) FactoryScope.Dependencies?.Add(RefusedQuery);
        throw load.Refuse(
            $"A query filter reads a value from {context.Name} ({parameter}), but the loader of the group "
            + $"'{load.Group}' runs without its caller's request or tenant. Make the tenant a part of the key, set it "
            + "in the loader before the context is created, and set the group's LoaderHandlesQueryFilters. A context "
            + "parameter is created before the loader runs, so take an IDbContextFactory instead. See "
            + $"\"Tenants and query filters\" in the EF Core guide.{advice}");
    }

    public QueryTranslationPreprocessor Create(QueryCompilationContext queryCompilationContext)
    {
        IModel model = queryCompilationContext.Model;
        QueryTranslationPreprocessor preprocessor = inner.Create(queryCompilationContext);
        return model.GetOrAddRuntimeAnnotationValue("Pinyon:HasFilters", HasFilters, model)
            ? new Preprocessor(preprocessor, dependencies, queryCompilationContext)
            : preprocessor;
    }

    private static bool HasFilters(IModel? model) =>
        model!.GetEntityTypes().SelectMany(static type => type.GetDeclaredQueryFilters()).Any();

    private sealed class Preprocessor(
        QueryTranslationPreprocessor inner,
        QueryTranslationPreprocessorDependencies dependencies,
        QueryCompilationContext compilation) : QueryTranslationPreprocessor(dependencies, compilation)
    {
        public override Expression Process(Expression query)
        {
            // A precompiled query becomes source code, which cannot contain a delegate.
            if (QueryCompilationContext.IsPrecompiling) return inner.Process(query);

            // The check is registered before the filters' own parameters, which may throw without a tenant.
            var finder = new FilterValueFinder();
            ParameterExpression execution = QueryCompilationContext.QueryContextParameter;
            Expression check = Expression.Invoke(Expression.Constant(CreateCheck(finder)), execution);
            QueryCompilationContext.RegisterRuntimeParameter(
                "pinyon_filter_guard", Expression.Lambda<Func<QueryContext, object?>>(check, execution));
            query = inner.Process(query);
            finder.Visit(query);
            return query;
        }

        // EF Core caches this delegate, so it must not refer to the context that compiles the query.
        private static Func<QueryContext, object?> CreateCheck(FilterValueFinder finder) => execution =>
        {
            Check(finder.Parameter, execution.Context.GetType());
            return null;
        };
    }
}
