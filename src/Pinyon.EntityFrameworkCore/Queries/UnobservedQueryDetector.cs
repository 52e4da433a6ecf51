using Microsoft.EntityFrameworkCore.Query;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// Keeps a factory uncached if it queries a provider that sends no SQL, such as the in-memory provider of a test.
/// </summary>
internal sealed class UnobservedQueryDetector(IQueryContextFactory inner) : IQueryContextFactory
{
    public QueryContext Create()
    {
        FactoryScope.Dependencies?.Add(Dependency.Unshareable(
            "provider",
            "The factory queried a provider that is not relational, whose changes cannot be observed. To test caching, "
            + "use SQLite."));
        return inner.Create();
    }
}
