using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Runs each load in a new dependency injection scope, and resolves the <typeparamref name="TLoader"/> service from
/// that scope.
/// </summary>
internal sealed class ScopedLoader<TLoader>(IServiceScopeFactory scopes)
    where TLoader : class, IGroupLoader
{
    public async ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        await using AsyncServiceScope scope = scopes.CreateAsyncScope();
        return await scope.ServiceProvider.GetRequiredService<TLoader>().LoadAsync(key, context, cancellationToken);
    }
}
