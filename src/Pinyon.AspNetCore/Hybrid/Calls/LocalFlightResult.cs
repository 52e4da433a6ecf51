using System.Runtime.ExceptionServices;
using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The result of a <see cref="LocalFlight"/>.</summary>
internal closed record LocalFlightResult<T>
{
    /// <summary>The dependency of a factory that receives this result from a nested call.</summary>
    public Dependency Dependency { get; init; } = Dependency.Uncacheable;

    /// <summary>Returns this result with its own value for a waiting caller, or null if copying fails.</summary>
    public LocalFlightResult<T>? TryCopy()
    {
        if (this is not LoadedFlight<T> { Entry: { } entry } loaded) return this;
        return entry.TryRead(out T copy) ? loaded with { Value = copy } : null;
    }
}

/// <summary>A load that has a value.</summary>
/// <param name="Value">The loaded object, which is returned to the caller that started the load.</param>
/// <param name="Entry">The entry from which the other callers get their copies, or null if there is none.</param>
internal sealed record LoadedFlight<T>(T Value, HybridEntry<T>? Entry) : LocalFlightResult<T>;

/// <summary>A load that was part of a batch whose factory returned no value for the key.</summary>
internal sealed record OmittedFlight<T> : LocalFlightResult<T>;

/// <summary>A load that has failed.</summary>
/// <param name="Error">The exception.</param>
/// <param name="IsOrphan">Whether its initiator had stopped waiting, which may be the cause.</param>
internal sealed record FailedFlight<T>(ExceptionDispatchInfo Error, bool IsOrphan) : LocalFlightResult<T>
{
    public T Throw()
    {
        Error.Throw();
        return default!;
    }
}
