using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Typed;

namespace Pinyon;

/// <summary>
/// Extension methods for <see cref="PinyonBuilder"/> that add object caches (<see cref="HybridCache"/> and typed
/// groups) and their serializers.
/// </summary>
public static class PinyonBuilderObjectCacheExtensions
{
    private const string HybridGroupName = "hybrid";

    /// <summary>
    /// Registers a <see cref="HybridCache"/> that uses the cluster as its distributed (L2) cache. Entries are stored in
    /// the cache group <c>hybrid</c>.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="configure">Modifies the cache's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <remarks>
    /// The cache can also be injected as <see cref="PinyonHybridCache"/>, which has additional operations.
    /// This replaces any <see cref="HybridCache"/> that was registered earlier. Options that were given to
    /// Microsoft's <c>AddHybridCache</c> apply unless <paramref name="configure"/> changes them. For a keyed node, the
    /// cache is registered under the node's service key.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddHybridCache();
    ///
    /// app.MapGet("/products/{id}", (int id, HybridCache cache) =>
    ///     cache.GetOrCreateAsync($"product:{id}", token => LoadProductAsync(id, token)));
    /// </code>
    /// </example>
    public static PinyonBuilder AddHybridCache(
        this PinyonBuilder builder, Action<PinyonHybridCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return AddHybridCacheCore(builder, builder.Key, HybridGroupName, configure);
    }

    /// <summary>
    /// Registers an additional <see cref="HybridCache"/> as a keyed service. Its entries and tags are separate from
    /// those of other caches.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="serviceKey">
    /// The service key of the cache. Its string form is also the name of the cache's options, and forms the name of the
    /// cache group, <c>hybrid-KEY</c>. Null registers the same cache as <see cref="AddHybridCache"/>.
    /// </param>
    /// <param name="configure">Modifies the cache's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddKeyedHybridCache(
        this PinyonBuilder builder, object? serviceKey, Action<PinyonHybridCacheOptions>? configure = null)
    {
        if (serviceKey is null) return builder.AddHybridCache(configure);

        string name = $"{serviceKey}";
        ArgumentException.ThrowIfNullOrWhiteSpace(name, nameof(serviceKey));
        ArgumentNullException.ThrowIfNull(builder);
        return AddHybridCacheCore(builder, serviceKey, $"{HybridGroupName}-{name}", configure);
    }

    /// <summary>
    /// Adds a cache group of objects, and registers an <see cref="ITypedGroup{T}"/> for it with the group's name as the
    /// service key. The first group of each type can also be injected without a key.
    /// </summary>
    /// <typeparam name="T">The type of the cached objects.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name.</param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddTypedGroup<T>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(builder);
        string key = GetTypedGroupKey(builder, name);
        builder.Services.AddMetrics().TryAddSingleton<ValueCodecProvider>();
        builder.Services.TryAddKeyedSingleton<ITypedGroup<T>>(key, (services, _) =>
            new TypedGroup<T>(
                GetGroup(services, builder, name),
                services.GetRequiredService<ValueCodecProvider>().GetCodec<T>(),
                new TypeMismatchReporter(
                    GetGroup(services, builder, name).Api.Options.Name,
                    services.GetRequiredService<IMeterFactory>(),
                    services.GetRequiredService<ILoggerFactory>()),
                services.GetKeyedService<LocalLoader<T>>(key)));
        builder.Services.TryAddSingleton(services => services.GetRequiredKeyedService<ITypedGroup<T>>(key));
        return builder.AddGroup(name, configure);
    }

    /// <summary>
    /// Adds a read-through cache group of objects, and registers an <see cref="ITypedGroup{T}"/> for it. When a key is
    /// missing, the node that owns the key loads it with a <typeparamref name="TLoader"/> service.
    /// </summary>
    /// <typeparam name="T">The type of the cached objects.</typeparam>
    /// <typeparam name="TLoader">
    /// The loader. It is registered as a scoped service unless it is already registered.
    /// </typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The group's name, which is also the service key of the <see cref="ITypedGroup{T}"/>.</param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddTypedGroup<
        T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TLoader>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null)
        where T : class
        where TLoader : class, ITypedLoader<T>
    {
        builder.AddTypedGroup<T>(name).Services.TryAddScoped<TLoader>();
        builder.Services.AddKeyedSingleton<LocalLoader<T>>(GetTypedGroupKey(builder, name), static (services, _) =>
            async (key, cancellationToken) =>
            {
                await using AsyncServiceScope scope = services.CreateAsyncScope();
                TLoader loader = scope.ServiceProvider.GetRequiredService<TLoader>();
                T? value = await loader.LoadAsync(key, cancellationToken);
                return value is null ? null : (value, loader.GetTags(key, value));
            });
        return builder.AddGroup<SerializingLoader<T, TLoader>>(name, configure);
    }

    /// <summary>
    /// Registers a source-generated JSON context for serializing cached objects without reflection. Trimmed and native
    /// AOT applications need one.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="context">
    /// The source-generated context. The types that it describes are serialized with the context's own options.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddJsonContext(this PinyonBuilder builder, JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddKeyedSingleton<JsonSerializerContext>(ValueCodecProvider.JsonServiceKey, context);
        return builder;
    }

    /// <summary>
    /// Registers a custom serializer that all caches of the application use for one type instead of JSON.
    /// </summary>
    /// <typeparam name="T">The type that the serializer handles.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="serializer">The serializer.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddSerializer<T>(this PinyonBuilder builder, IHybridCacheSerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(serializer);
        return builder;
    }

    /// <summary>
    /// Registers a factory of custom serializers, which all caches of the application use instead of JSON for the types
    /// that the factory supports. The factory that was added last is tried first.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="factory">The serializer factory.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddSerializerFactory(this PinyonBuilder builder, IHybridCacheSerializerFactory factory)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(factory);
        return builder;
    }

    private static PinyonBuilder AddHybridCacheCore(
        PinyonBuilder builder, object? key, string group, Action<PinyonHybridCacheOptions>? configure)
    {
        string name = $"{key}";
        builder.AddGroup(group, static options => options.IsReloadedByCallers = true);
        IServiceCollection services = builder.Services.AddLogging().AddMetrics();
        services.TryAddSingleton<ValueCodecProvider>();
        services.TryAddSingleton<DependencyReporter>();
        if (configure is not null) services.Configure(name, configure);
        services.RemoveAllKeyed<HybridCache>(key).AddKeyedSingleton<HybridCache>(key, (all, _) =>
            all.GetRequiredKeyedService<PinyonHybridCache>(key));
        builder.Options.Configure<IServiceProvider>((node, all) =>
        {
            PinyonHybridCacheOptions options =
                all.GetRequiredService<IOptionsFactory<PinyonHybridCacheOptions>>().Create(name);
            MicrosoftOptionsImporter.Import(all, name, options);
            MicrosoftOptionsImporter.ThrowIfReplaced(services, key);
            node.HybridCaches[group] = options;
        });
        services.RemoveAllKeyed<PinyonHybridCache>(key).AddKeyedSingleton<PinyonHybridCache>(key, (all, _) =>
            new ClusterHybridCache(
                GetGroup(all, builder, group),
                all.GetRequiredService<IOptionsMonitor<PinyonOptions>>().Get(builder.Key).HybridCaches[group],
                all));
        return builder;
    }

    private static string GetTypedGroupKey(PinyonBuilder builder, string name) =>
        builder.Key is null ? name : $"{builder.Key}/{name}";

    private static CacheGroup GetGroup(IServiceProvider services, PinyonBuilder builder, string name) =>
        services.GetRequiredKeyedService<PinyonNode>(builder.Key).GetGroup(name);

    /// <summary>
    /// Adapts a typed loader to <see cref="IGroupLoader"/> by serializing the object that it returns.
    /// </summary>
    private sealed class SerializingLoader<T, TLoader>(TLoader loader, ValueCodecProvider codecs) : IGroupLoader
        where T : class
        where TLoader : ITypedLoader<T>
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken)
        {
            ValueCodec<T> codec = codecs.GetCodec<T>();
            string text = key.ToString();
            if (await loader.LoadAsync(text, cancellationToken) is not { } value) return LoadResult.NotFound;
            value = codec.Materialize(value);
            ReadOnlyMemory<byte> bytes = codec.ToBytes(value);
            return LoadResult.Found(bytes) with
            {
                Flags = codec.Copy(value, bytes).Loss is null ? codec.TypeId : TypeIdentifier.Unreadable,
                ContentType = codec.Shape.MediaType,
                Tags = loader.GetTags(text, value),
            };
        }
    }
}
