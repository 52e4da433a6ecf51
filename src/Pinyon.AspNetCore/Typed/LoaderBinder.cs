using System.Collections;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Checks that an application's delegate suits the types of its group, and makes it the loader.</summary>
/// <param name="group">The name of the group, for errors.</param>
/// <param name="loader">The application's delegate.</param>
/// <param name="entryOptions">Returns the lifetime and the tags of a value, or is null.</param>
internal sealed class LoaderBinder<TKey, TValue>(
    string group, LoaderDelegate loader, Func<TKey, TValue, TypedEntryOptions>? entryOptions)
    where TKey : notnull
{
    /// <summary>Returns a loader of one key.</summary>
    /// <exception cref="InvalidOperationException">The delegate has another type of key or result.</exception>
    public ObjectLoader<TKey, TValue> BindSingle()
    {
        if (!loader.KeyType.IsAssignableFrom(typeof(TKey)))
        {
            throw RefuseKey($"a {typeof(TKey)}", "A loader that takes a list of keys needs AddBatchGroup.");
        }

        if (loader.ResultType == typeof(void) || !loader.ResultType.IsAssignableTo(typeof(TValue)))
        {
            throw RefuseResult($"{typeof(TValue)}");
        }

        return async (keys, scope, token) =>
        {
            var value = (TValue)(await loader.InvokeAsync<TValue>(keys[0], scope, token))!;
            return key => ToLoaded(key, value);
        };
    }

    /// <summary>Returns a loader of several keys.</summary>
    /// <exception cref="InvalidOperationException">The delegate has another type of keys or result.</exception>
    public ObjectLoader<TKey, TValue> BindBatch()
    {
        bool takesArray = loader.KeyType.IsAssignableFrom(typeof(TKey[]));
        if (!takesArray && !loader.KeyType.IsAssignableFrom(typeof(List<TKey>)))
        {
            throw RefuseKey($"an array or a list of {typeof(TKey)}", "A loader that takes one key needs AddGroup.");
        }

        if (!IsDictionary(loader.ResultType)) throw RefuseResult($"Dictionary<{typeof(TKey)}, {typeof(TValue)}>");

        return async (keys, scope, token) =>
        {
            // The loader gets a copy, because the results are matched to the keys by position, and it may sort them.
            object copy = takesArray ? keys.Clone() : new List<TKey>(keys);
            object? values = await loader.InvokeAsync<Dictionary<TKey, TValue>>(copy, scope, token);
            return key => Find(values, key);
        };
    }

    // The untyped interface reads a dictionary of another type of values, such as decimal for decimal?.
    private static bool IsDictionary(Type type)
    {
        if (type.IsAssignableTo(typeof(IReadOnlyDictionary<TKey, TValue>))) return true;
        if (type.IsAssignableTo(typeof(IDictionary<TKey, TValue>))) return true;
        if (!type.IsAssignableTo(typeof(IDictionary)) || type.GenericTypeArguments is not [var key, var value])
        {
            return false;
        }

        return key == typeof(TKey) && value.IsAssignableTo(typeof(TValue));
    }

    private LoadedObject<TValue> Find(object? values, TKey key) => values switch
    {
        IReadOnlyDictionary<TKey, TValue> all => all.TryGetValue(key, out var value) ? ToLoaded(key, value) : default,
        IDictionary<TKey, TValue> all => all.TryGetValue(key, out var value) ? ToLoaded(key, value) : default,
        IDictionary all => all.Contains(key) ? ToLoaded(key, (TValue)all[key]!) : default,
        _ => throw new InvalidOperationException("The loader has returned null instead of a dictionary."),
    };

    private LoadedObject<TValue> ToLoaded(TKey key, TValue value) =>
        new(value, entryOptions?.Invoke(key, value) ?? default);

    private InvalidOperationException RefuseKey(string expected, string advice) => new(
        $"The loader of the group '{group}' must take {expected} as its first parameter, instead of {loader.KeyType}. "
        + advice);

    private InvalidOperationException RefuseResult(string expected) => new(
        $"The loader of the group '{group}' must return a {expected}, or a task of one, instead of "
        + $"{loader.ResultType}. Change its result, or the group's type arguments.");
}
