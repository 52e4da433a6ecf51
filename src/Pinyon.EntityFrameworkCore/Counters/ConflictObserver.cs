using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Tells a <see cref="CommitProbe"/> of a statement that has changed no row. An application can suppress the exception,
/// and the save's report would then explain a row that other code has written in the same session.
/// </summary>
internal sealed class ConflictObserver : SaveChangesInterceptor
{
    public static ConflictObserver Instance { get; } = new();

    public override InterceptionResult ThrowingConcurrencyException(
        ConcurrencyExceptionEventData eventData, InterceptionResult result)
    {
        if (eventData is not RelationalConcurrencyExceptionEventData { Context: { } context }) return result;

        (context.GetService<IRelationalCommandDiagnosticsLogger>() as CommandObserver)?.Probe?.Doubt();
        return result;
    }

    public override ValueTask<InterceptionResult> ThrowingConcurrencyExceptionAsync(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default) => new(ThrowingConcurrencyException(eventData, result));
}
