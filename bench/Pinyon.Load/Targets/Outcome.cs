namespace Pinyon.Load.Targets;

/// <summary>The outcome of one request.</summary>
/// <param name="Error">A short text by which failures are grouped, or null if the request succeeded.</param>
/// <param name="Misses">
/// The number of keys that were not found. A miss is not a failure, because a cache may evict entries.
/// </param>
internal readonly record struct Outcome(string? Error = null, int Misses = 0)
{
    /// <summary>The error for a read that returned a value that was never written under its key.</summary>
    public const string WrongValue = "wrong value";

    public const string TimedOut = "timed out";

    public const string Unreachable = "unreachable";
}
