namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The factories within which the current code runs. One that asks for its own key would wait for itself.
/// </summary>
/// <param name="cache">Whose factory it is.</param>
/// <param name="key">What it loads.</param>
internal sealed class RunningFactory(object cache, string key) : IDisposable
{
    /// <summary>Factories of one key within each other; more is taken for a recursion without end.</summary>
    private const int MostNested = 8;

    private static readonly AsyncLocal<RunningFactory?> Innermost = new();

    private RunningFactory? _outer = Innermost.Value;
    private volatile bool _isOver;

    /// <summary>Marks the rest of the calling asynchronous method, and all that it starts, until it is disposed.
    /// </summary>
    /// <exception cref="InvalidOperationException">It is nested too deeply.</exception>
    public static RunningFactory Enter(object cache, string key) => Depth(cache, key) < MostNested
        ? Innermost.Value = new RunningFactory(cache, key)
        : throw new InvalidOperationException($"The factory of '{key}' asks the cache for that key again and again.");

    /// <summary>Within how many factories of this key the current code runs.</summary>
    public static int Depth(object cache, string key)
    {
        int depth = 0;
        for (RunningFactory? each = Innermost.Value; each is not null; each = each._outer)
        {
            if (each.Loads(cache, key)) depth++;
        }

        return depth;
    }

    public void Dispose() => (_isOver, _outer) = (true, null);

    private bool Loads(object otherCache, string otherKey) => !_isOver && cache == otherCache && key == otherKey;
}
