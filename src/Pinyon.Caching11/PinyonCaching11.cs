using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.Caching11;

/// <summary>Fits Pinyon to version 11 of <c>Microsoft.Extensions.Caching.Abstractions</c>.</summary>
public static class PinyonCaching11
{
    /// <summary>
    /// Makes the calls with a <see cref="HybridCacheEntryContext"/> atomic, in all of the application's caches: a value
    /// is stored once, as its factory has decided, and never over a removal.
    /// </summary>
    public static PinyonBuilder UseCaching11(this PinyonBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton<PinyonHybridCache.Maker>(static (group, options, services) =>
            new HybridCache11(group, options, services));
        return builder;
    }
}
