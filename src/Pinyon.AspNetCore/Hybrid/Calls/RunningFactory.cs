namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Records in the async context that the factory for a key is running. This detects a factory that requests its own key
/// from the cache, which would otherwise deadlock by waiting for itself.
/// </summary>
/// <param name="cache">The cache that called the factory.</param>
/// <param name="key">The key that the factory loads.</param>
internal sealed class RunningFactory(object cache, string key) : IDisposable
{
    /// <summary>
    /// The maximum nesting depth of factories for the same key. Deeper nesting is treated as infinite recursion.
    /// </summary>
    private const int MostNested = 8;

    private static readonly AsyncLocal<RunningFactory?> Innermost = new();

    private RunningFactory? _outer = Innermost.Value;
    private volatile bool _isOver;

    /// <summary>
    /// Marks the calling async method, and all work that it starts, as running inside the factory for
    /// <paramref name="key"/> until the returned scope is disposed.
    /// </summary>
    /// <exception cref="InvalidOperationException">Factories for the key are nested too deeply.</exception>
    public static RunningFactory Enter(object cache, string key) => Depth(cache, key) < MostNested
        ? Innermost.Value = new RunningFactory(cache, key)
        : throw new InvalidOperationException($"The factory for '{key}' recursively requests the same key.");

    /// <summary>
    /// Returns the number of running factories for <paramref name="key"/> that enclose the current async context.
    /// </summary>
    public static int Depth(object cache, string key)
    {
        int depth = 0;
        for (RunningFactory? each = Innermost.Value; each is not null; each = each._outer)
        {
            if (each.Loads(cache, key)) depth++;
        }

        return depth;
    }

    public void Dispose()
    {
        _isOver = true;
        _outer = null;
    }

    private bool Loads(object otherCache, string otherKey) => !_isOver && cache == otherCache && key == otherKey;
}
