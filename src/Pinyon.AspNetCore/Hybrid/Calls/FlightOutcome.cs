using System.Runtime.ExceptionServices;
using Pinyon.AspNetCore.Hybrid.Levels;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>What a flight has brought.</summary>
/// <param name="Value">The value, for the caller that began the flight.</param>
/// <param name="Entry">Gives the other callers theirs; null if the value cannot be copied.</param>
/// <param name="Fault">Why there is no value.</param>
internal sealed record FlightOutcome<T>(T Value, LocalValue<T>? Entry, ExceptionDispatchInfo? Fault = null)
{
    public T Read(bool isFirst)
    {
        Fault?.Throw();
        return !isFirst && Entry is not null && Entry.TryRead(out T copy) ? copy : Value;
    }
}
