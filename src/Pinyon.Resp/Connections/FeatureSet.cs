using System.Runtime.CompilerServices;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Holds the state that command families attach to a session or a server, with one object per type. Reads take no lock.
/// </summary>
/// <remarks>It keeps connections independent of the folders that define that state, which depend on them.</remarks>
internal sealed class FeatureSet
{
    private readonly OrderedLock _lock = new();
    private volatile (Type Key, object Feature)[] _features = [];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public T? Get<T>()
        where T : class
    {
        foreach ((Type key, object feature) in _features)
        {
            if (key == typeof(T)) return (T)feature;
        }

        return null;
    }

    /// <exception cref="InvalidOperationException">The set has no such feature.</exception>
    public T GetRequired<T>()
        where T : class => Get<T>() ?? throw new InvalidOperationException($"{typeof(T).Name} is not registered.");

    public T GetOrAdd<T>()
        where T : class, new()
    {
        if (Get<T>() is { } existing) return existing;
        using (_lock.Enter()) return Get<T>() ?? Set(new T());
    }

    /// <summary>Adds a feature. An earlier one that was added as the same type is replaced, but not disposed.</summary>
    public T Set<T>(T feature)
        where T : class
    {
        using (_lock.Enter()) _features = [.. Without(typeof(T)), (typeof(T), feature)];
        return feature;
    }

    /// <summary>Removes a feature, and disposes it if it is disposable.</summary>
    public void Remove<T>()
        where T : class => Remove(typeof(T));

    /// <summary>Removes and disposes all features, starting with the newest.</summary>
    public void Clear()
    {
        while (_features is [.., var newest]) Remove(newest.Key);
    }

    /// <summary>Disposes all features, but lets a command that is still running find them.</summary>
    public void DisposeAll()
    {
        foreach ((_, object feature) in Enumerable.Reverse(_features)) (feature as IDisposable)?.Dispose();
    }

    private (Type Key, object Feature)[] Without(Type key) => Array.FindAll(_features, each => each.Key != key);

    private void Remove(Type key)
    {
        object? removed;
        using (_lock.Enter())
        {
            removed = Array.Find(_features, each => each.Key == key).Feature;
            _features = Without(key);
        }

        (removed as IDisposable)?.Dispose();
    }
}
