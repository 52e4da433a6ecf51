using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Typed;

namespace Pinyon;

/// <summary>Extension methods for <see cref="PinyonBuilder"/> that add cache groups of objects.</summary>
/// <remarks>
/// Each group is registered as an <see cref="ITypedGroup{TKey, TValue}"/> with its name as the service key. A group can
/// also be injected without a key, unless another one has the same types.
/// </remarks>
public static class PinyonBuilderTypedGroupExtensions
{
    /// <summary>
    /// Adds a read-through cache group of objects, and registers an <see cref="ITypedGroup{TKey, TValue}"/> for it.
    /// When a key is missing, the node that owns the key loads it once for all callers.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="loader">
    /// Returns a key's value, or null if the origin has none. A value type must therefore be nullable. Between the key
    /// and the token, the loader can take up to three services, which come from a new scope for each load. A key is a
    /// string, an enum, a type that is <see cref="IParsable{TSelf}"/> and <see cref="IFormattable"/>, a type with a
    /// registered format, or a tuple of these. For any other shape of loader, state the two type arguments.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <param name="entryOptions">
    /// Returns the lifetime and the tags of a result of the loader, even of null. They are also the defaults for a
    /// written object.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddGroup("products", (int id, ShopContext db, CancellationToken token) =>
    ///     db.Products.AsNoTracking().FirstOrDefaultAsync(product => product.Id == id, token));
    /// </code>
    /// </example>
    [OverloadResolutionPriority(1)]
    public static PinyonBuilder AddGroup<TKey, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, CancellationToken, Task<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    [OverloadResolutionPriority(1)]
    public static PinyonBuilder AddGroup<TKey, T1, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, CancellationToken, Task<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    [OverloadResolutionPriority(1)]
    public static PinyonBuilder AddGroup<TKey, T1, T2, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, T2, CancellationToken, Task<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    [OverloadResolutionPriority(1)]
    public static PinyonBuilder AddGroup<TKey, T1, T2, T3, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, T2, T3, CancellationToken, Task<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull
        where T3 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddGroup<TKey, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, CancellationToken, ValueTask<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddGroup<TKey, T1, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, CancellationToken, ValueTask<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddGroup<TKey, T1, T2, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, T2, CancellationToken, ValueTask<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddGroup{TKey, TValue}(PinyonBuilder, string, Func{TKey, CancellationToken, Task{TValue}},
    /// Action{GroupOptions}, Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddGroup<TKey, T1, T2, T3, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<TKey, T1, T2, T3, CancellationToken, ValueTask<TValue>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull
        where T3 : notnull =>
        builder.AddGroup(name, (Delegate)loader, configure, entryOptions);

    /// <summary>
    /// Adds a read-through cache group of objects whose loader is any function, and registers an
    /// <see cref="ITypedGroup{TKey, TValue}"/> for it.
    /// </summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the cached objects. A value type must be nullable.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="loader">
    /// Takes a key, and then any services and, optionally, a cancellation token. Returns the key's value, or null if
    /// the origin has none, directly or as a task. The services come from a new scope for each load.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <param name="entryOptions">
    /// Returns the lifetime and the tags of a result of the loader, even of null. They are also the defaults for a
    /// written object.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="InvalidOperationException">The loader has another type of key or result.</exception>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddGroup&lt;int, decimal?&gt;("prices", (int id, PriceList prices) => prices.Find(id));
    /// </code>
    /// </example>
    [OverloadResolutionPriority(-1)]
    public static PinyonBuilder AddGroup<TKey, TValue>(
        this PinyonBuilder builder,
        string name,
        Delegate loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull =>
        new TypedGroupRegistrar<TKey, TValue>(builder, name) { EntryOptions = entryOptions }
            .Add(loader, loadsBatches: false, configure);

    /// <summary>
    /// Adds a read-through cache group of objects, and registers an <see cref="ITypedGroup{TKey, TValue}"/> for it.
    /// Each owner loads its missing keys of a <c>GetManyAsync</c> call together.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="loader">
    /// Returns the values of those keys that the origin has. A value type must be nullable. Between the keys and the
    /// token, the loader can take up to three services, which come from a new scope for each load.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <param name="entryOptions">
    /// Returns the lifetime and the tags of a value in the loader's dictionary. They are also the defaults for a
    /// written object.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddBatchGroup<TKey, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<IReadOnlyList<TKey>, CancellationToken, Task<Dictionary<TKey, TValue>>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull =>
        builder.AddBatchGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddBatchGroup{TKey, TValue}(PinyonBuilder, string, Func{IReadOnlyList{TKey},
    /// CancellationToken, Task{Dictionary{TKey, TValue}}}, Action{GroupOptions},
    /// Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddBatchGroup<TKey, T1, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<IReadOnlyList<TKey>, T1, CancellationToken, Task<Dictionary<TKey, TValue>>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull =>
        builder.AddBatchGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddBatchGroup{TKey, TValue}(PinyonBuilder, string, Func{IReadOnlyList{TKey},
    /// CancellationToken, Task{Dictionary{TKey, TValue}}}, Action{GroupOptions},
    /// Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddBatchGroup<TKey, T1, T2, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<IReadOnlyList<TKey>, T1, T2, CancellationToken, Task<Dictionary<TKey, TValue>>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull =>
        builder.AddBatchGroup(name, (Delegate)loader, configure, entryOptions);

    /// <inheritdoc cref="AddBatchGroup{TKey, TValue}(PinyonBuilder, string, Func{IReadOnlyList{TKey},
    /// CancellationToken, Task{Dictionary{TKey, TValue}}}, Action{GroupOptions},
    /// Func{TKey, TValue, TypedEntryOptions})"/>
    public static PinyonBuilder AddBatchGroup<TKey, T1, T2, T3, TValue>(
        this PinyonBuilder builder,
        string name,
        Func<IReadOnlyList<TKey>, T1, T2, T3, CancellationToken, Task<Dictionary<TKey, TValue>>> loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull
        where T1 : notnull
        where T2 : notnull
        where T3 : notnull =>
        builder.AddBatchGroup(name, (Delegate)loader, configure, entryOptions);

    /// <summary>
    /// Adds a read-through cache group of objects whose loader is any function of several keys, and registers an
    /// <see cref="ITypedGroup{TKey, TValue}"/> for it.
    /// </summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the cached objects. A value type must be nullable.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="loader">
    /// Takes an array, a list or a sequence of keys, and then any services and, optionally, a cancellation token.
    /// Returns a dictionary of those keys that the origin has, directly or as a task.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <param name="entryOptions">
    /// Returns the lifetime and the tags of a value in the loader's dictionary. They are also the defaults for a
    /// written object.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="InvalidOperationException">The loader has another type of keys or result.</exception>
    [OverloadResolutionPriority(-1)]
    public static PinyonBuilder AddBatchGroup<TKey, TValue>(
        this PinyonBuilder builder,
        string name,
        Delegate loader,
        Action<GroupOptions>? configure = null,
        Func<TKey, TValue, TypedEntryOptions>? entryOptions = null)
        where TKey : notnull =>
        new TypedGroupRegistrar<TKey, TValue>(builder, name) { EntryOptions = entryOptions }
            .Add(loader, loadsBatches: true, configure);

    /// <summary>
    /// Adds a cache group of objects without a loader, and registers an <see cref="ITypedGroup{T}"/> for it.
    /// </summary>
    /// <typeparam name="T">The type of the cached objects. A value type must be nullable.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddTypedGroup<T>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null) =>
        new TypedGroupRegistrar<string, T>(builder, name).Add(configure);

    /// <summary>
    /// Adds a cache group of objects without a loader, and registers an <see cref="ITypedGroup{TKey, TValue}"/> for it.
    /// </summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the cached objects. A value type must be nullable.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="configure">
    /// Modifies the group's options. Its <c>in</c> only distinguishes this overload from the one with a loader class.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    [OverloadResolutionPriority(-1)]
    public static PinyonBuilder AddTypedGroup<TKey, TValue>(
        this PinyonBuilder builder, string name, in Action<GroupOptions>? configure = null)
        where TKey : notnull =>
        new TypedGroupRegistrar<TKey, TValue>(builder, name).Add(configure);

    /// <summary>
    /// Adds a read-through cache group of objects, and registers an <see cref="ITypedGroup{T}"/> for it. When a key is
    /// missing, the node that owns the key loads it with a <typeparamref name="TLoader"/> service.
    /// </summary>
    /// <typeparam name="T">The type of the cached objects.</typeparam>
    /// <typeparam name="TLoader">
    /// The loader. It is registered as a scoped service unless it is already registered.
    /// </typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also its service key.</param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddTypedGroup<
        T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TLoader>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null)
        where T : class
        where TLoader : class, ITypedLoader<T>
    {
        var registrar = new TypedGroupRegistrar<string, T>(builder, name);
        builder.Services.TryAddScoped<TLoader>();
        bool usesDatabase = DatabaseLoaderDetector.UsesDatabase<TLoader>(builder.Services);
        IEnumerable<LoaderService> services = LoaderService.OfConstructor(typeof(TLoader), builder.Services);
        return registrar.Add(LoadAsync, services, loadsBatches: false, usesDatabase, configure);

        static async ValueTask<Func<string, LoadedObject<T>>> LoadAsync(
            string[] keys, IServiceProvider scope, CancellationToken cancellationToken)
        {
            TLoader loader = scope.GetRequiredService<TLoader>();
            T? value = await loader.LoadAsync(keys[0], cancellationToken);
            return key => new(value, new() { Tags = value is null ? null : loader.GetTags(key, value) });
        }
    }

    /// <summary>
    /// Lets all typed groups of the application use a type as their key, or as a part of a tuple. The format replaces
    /// the type's built-in one.
    /// </summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="format">Returns the text under which a key is stored. Different keys need different texts.</param>
    /// <param name="parse">
    /// Returns the key of a text. The text is not found if this throws, or if the key has another text. A call of a
    /// group throws if this does not restore the caller's key, which is compared if its type has value equality.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddKeyFormat<TKey>(
        this PinyonBuilder builder, Func<TKey, string> format, Func<string, TKey> parse)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(format);
        ArgumentNullException.ThrowIfNull(parse);
        builder.Services.AddKeyedSingleton<KeyFormat>(typeof(TKey), new CheckedKeyFormat<TKey>(format, parse));
        return builder;
    }
}
