using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon;

/// <summary>
/// Extension methods for <see cref="PinyonBuilder"/> that add a <see cref="HybridCache"/>, and the serializers
/// that it shares with typed groups.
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

    private static CacheGroup GetGroup(IServiceProvider services, PinyonBuilder builder, string name) =>
        services.GetRequiredKeyedService<PinyonNode>(builder.Key).GetGroup(name);
}
