using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Query.Internal;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Filters;

/// <summary>
/// Guards the queries of a context that lacks the <see cref="QueryFilterGuard"/>, such as an unregistered one. A
/// command does not show which filters it has, so all filters of the context's model count.
/// </summary>
internal static class ModelFilterGuard
{
    private const string Advice = " If this query does not use that filter, pass its context to "
        + "AddEntityFrameworkCore, and do not replace its IQueryTranslationPreprocessorFactory.";

    // The event is requested outside of loads too. When EF Core finds that nobody listens, it caches that answer for
    // one second, so a load that rents the same pooled context within that second would run unguarded.
    private static readonly Lazy<IDisposable> Subscription = new(
        new DiagnosticSubscriber(DbLoggerCategory.Name, RelationalEventId.CommandExecuting.Name!, OnCommand).Subscribe);

    /// <summary>Starts listening for the rest of the process's life, if a node has a loader to guard.</summary>
    public static void Start(PinyonOptions node)
    {
        if (node.Groups.Any(each => each is { HasLoader: true, LoaderHandlesQueryFilters: false }))
        {
            _ = Subscription.Value;
        }
    }

    private static void OnCommand(object? payload)
    {
        if (QueryFilterGuard.Load is null || payload is not CommandEventData { Context: { } context } command) return;
        if (command.CommandSource is CommandSource.SaveChanges or CommandSource.ExecuteSqlRaw) return;
        if (context.GetService<IQueryTranslationPreprocessorFactory>() is QueryFilterGuard) return;

        FilterValueFinder finder = context.Model.GetOrAddRuntimeAnnotationValue("Pinyon:Filters", Inspect, context);
        QueryFilterGuard.Check(finder.Parameter, context.GetType(), Advice);
    }

    private static FilterValueFinder Inspect(DbContext? context)
    {
        var finder = new FilterValueFinder();
#pragma warning disable EF1001 // No public API finds the values that a filter reads from its context.
        var extractor = new ExpressionTreeFuncletizer(
            context!.Model,
            context.GetService<IEvaluatableExpressionFilter>(),
            context.GetType(),
            generateContextAccessors: true,
            context.GetService<IDiagnosticsLogger<DbLoggerCategory.Query>>());
        foreach (IQueryFilter each in context.Model.GetEntityTypes().SelectMany(type => type.GetDeclaredQueryFilters()))
        {
            finder.Visit(
                extractor.ExtractParameters(each.Expression!, [], parameterize: false, clearParameterizedValues: true));
        }
#pragma warning restore EF1001

        return finder;
    }
}
