using System.Runtime.ExceptionServices;

namespace Pinyon.Context;

/// <summary>
/// One call of a loader whose group has not set <see cref="GroupOptions.LoaderHandlesQueryFilters"/>. A database
/// integration finds it in the async flow of a query, and can refuse that query. This class is thread-safe.
/// </summary>
/// <param name="group">The name that the application uses for the group.</param>
internal sealed class GuardedLoad(string group) : IDisposable
{
    private static readonly AsyncLocal<GuardedLoad?> Current = new();

    private volatile Exception? _refusal;
    private volatile bool _hasEnded;

    /// <summary>The load that the current async flow belongs to, or null if there is none or it has ended.</summary>
    public static GuardedLoad? Running => Current.Value is { _hasEnded: false } load ? load : null;

    public string Group => group;

    /// <summary>
    /// Makes the calling async method, and all work that it starts, a part of a new load until that is disposed.
    /// Returns null if the group needs no guard.
    /// </summary>
    public static GuardedLoad? Begin(GroupOptions options) =>
        Current.Value = options.LoaderHandlesQueryFilters ? null : new GuardedLoad(options.ShortName);

    /// <summary>Returns the exception for a refused query. The load fails even if its loader catches that.</summary>
    public Exception Refuse(string message) => _refusal = new InvalidOperationException(message);

    /// <summary>Throws the exception of a refused query, if there is one. Call this after the loader.</summary>
    public void ThrowIfRefused()
    {
        if (_refusal is { } refusal) ExceptionDispatchInfo.Throw(refusal);
    }

    public void Dispose() => _hasEnded = true;
}
