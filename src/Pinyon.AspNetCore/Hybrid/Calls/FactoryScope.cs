using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Records in the async context that the factory for a key is running. This detects a factory that requests its own key
/// from the cache, which would otherwise deadlock by waiting for itself. It also lets nested cache reads and database
/// queries find the dependencies of the factory that runs them.
/// </summary>
/// <param name="cache">The cache that called the factory.</param>
/// <param name="keys">The keys that the factory loads.</param>
/// <param name="dependencies">Receives the factory's dependencies, or null if they are not tracked.</param>
/// <param name="caller">The call whose factory runs, or null for a part of the enclosing factory or for a page.</param>
internal sealed class FactoryScope(
    object cache, ICollection<string> keys, EntryDependencies? dependencies, FactoryCaller? caller)
    : IDisposable
{
    /// <summary>
    /// The maximum nesting depth of factories for the same key. Deeper nesting is treated as infinite recursion.
    /// </summary>
    private const int MaxDepth = 8;

    private static readonly AsyncLocal<FactoryScope?> Current =
        new(static change => IsThreadInFactory = change.CurrentValue is not null);

    /// <summary>The number of running factories in this process whose dependencies are tracked.</summary>
    private static readonly StrongBox<int> TrackingCount = new();

    private FactoryScope? _parent = Current.Value;
    private EntryDependencies? _dependencies = dependencies;
    private volatile bool _isDisposed;

    /// <summary>The dependencies of the innermost running factory, or null if none are being tracked.</summary>
    /// <remarks>Every L1 hit reads this property, so it checks the cheapest conditions first.</remarks>
    public static EntryDependencies? Dependencies =>
        TrackingCount.Value != 0 && IsThreadInFactory ? Current.Value?.TrackedDependencies : null;

    /// <summary>Returns whether reads are recorded at the moment, or is null if they always are.</summary>
    public Func<bool>? IsTracking { get; set; }

    /// <summary>Returns whether another key's load may have to wait for this factory, or is null if none can.</summary>
    public Func<string, bool>? MayBlock { private get; set; }

    /// <summary>The innermost running factory, if it has a <see cref="Caller"/>.</summary>
    public static FactoryScope? CurrentRun =>
        IsThreadInFactory && Current.Value is { _isDisposed: false, Caller: not null } scope ? scope : null;

    /// <summary>The caller of the innermost running factory, or null.</summary>
    public static FactoryCaller? CurrentCaller => CurrentRun?.Caller;

    /// <summary>The call whose factory runs, or null for a page.</summary>
    public FactoryCaller? Caller { get; } = caller ?? CurrentCaller;

    private EntryDependencies? TrackedDependencies => IsTracking?.Invoke() is false ? null : _dependencies;

    // Mirrors whether Current has a value. A thread-static flag is faster to read than the async context.
    [field: ThreadStatic]
    private static bool IsThreadInFactory { get; set; }

    /// <summary>
    /// Marks the calling async method, and all work that it starts, as running inside the factory for
    /// <paramref name="key"/> until the returned scope is disposed.
    /// </summary>
    /// <exception cref="InvalidOperationException">Factories for the key are nested too deeply.</exception>
    public static FactoryScope Enter(
        object cache, string key, EntryDependencies? dependencies, FactoryCaller? caller = null) =>
        GetDepth(cache, key) < MaxDepth
            ? Enter(cache, [key], dependencies, caller)
            : throw new InvalidOperationException($"The factory for '{key}' recursively requests the same key.");

    /// <summary>Marks the calling async method as running inside a batch factory for all of the keys.</summary>
    public static FactoryScope Enter(
        object cache, ICollection<string> keys, EntryDependencies? dependencies, FactoryCaller? caller = null)
    {
        if (dependencies is not null)
        {
            dependencies.OnCall();
            Interlocked.Increment(ref TrackingCount.Value);
        }

        return Current.Value = new FactoryScope(cache, keys, dependencies, caller);
    }

    /// <summary>
    /// Returns the number of running factories for <paramref name="key"/> that enclose the current async context.
    /// </summary>
    public static int GetDepth(object cache, string key)
    {
        int depth = 0;
        for (FactoryScope? scope = Current.Value; scope is not null; scope = scope._parent)
        {
            if (scope.IsActiveFor(cache, key)) depth++;
        }

        return depth;
    }

    public void Dispose()
    {
        _isDisposed = true;
        _parent = null;
        Caller?.EndUses(this);
        if (Interlocked.Exchange(ref _dependencies, null) is not null) Interlocked.Decrement(ref TrackingCount.Value);
    }

    private bool IsActiveFor(object otherCache, string otherKey) =>
        !_isDisposed && cache == otherCache && (keys.Contains(otherKey) || MayBlock?.Invoke(otherKey) is true);
}
