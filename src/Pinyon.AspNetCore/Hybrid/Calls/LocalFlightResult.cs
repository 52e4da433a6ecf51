using System.Runtime.ExceptionServices;
using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The result of a single-flight load: either a value or an exception.</summary>
/// <param name="Value">The loaded object, which is returned to the caller that started the load.</param>
/// <param name="Entry">
/// The cache entry from which the other waiting callers get their own copies of the value, or null if the value cannot
/// be copied.
/// </param>
/// <param name="Error">The exception that the load failed with, or null if the load succeeded.</param>
internal sealed record LocalFlightResult<T>(T Value, TypedL1Entry<T>? Entry, ExceptionDispatchInfo? Error = null)
{
    /// <summary>Whether the load was part of a batch whose factory returned no value for the key.</summary>
    public bool IsOmitted { get; init; }

    public T GetValue(bool isInitiator)
    {
        Error?.Throw();
        return !isInitiator && Entry is not null && Entry.TryRead(out T copy) ? copy : Value;
    }
}
