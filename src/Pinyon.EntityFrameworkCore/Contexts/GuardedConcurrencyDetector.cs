using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// Makes a factory's use of a context last for EF Core's whole operation, which begins before its command and ends
/// after it. A caller that took its context back in between would be refused for starting a second operation.
/// </summary>
internal sealed class GuardedConcurrencyDetector(IConcurrencyDetector inner, DbContext context) : IConcurrencyDetector
{
    // The inner detector admits one async flow at a time, which protects both fields.
    private ResourceUse? _use;
    private int _depth;

    public ConcurrencyDetectorCriticalSectionDisposer EnterCriticalSection()
    {
        // EF Core calls this method for every row.
        ResourceUse? use = FactoryScope.CurrentRun is null ? null : ContextLease.BeginAccess(context);
        try
        {
            inner.EnterCriticalSection();
        }
        catch (InvalidOperationException)
        {
            use?.Dispose();
            throw;
        }

        if (_depth++ == 0) _use = use;
        else use?.Dispose();
        return new ConcurrencyDetectorCriticalSectionDisposer(this);
    }

    public void ExitCriticalSection()
    {
        using ResourceUse? use = --_depth == 0 ? Interlocked.Exchange(ref _use, null) : null;
        inner.ExitCriticalSection();
    }
}
