using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon;

/// <summary>Adds caches of objects to a node: <see cref="HybridCache"/>, typed groups, and their serializers.</summary>
public static class PinyonObjects
{
    private const string HybridGroup = "hybrid";

    /// <summary>Makes the cluster the application's <see cref="HybridCache"/>, in the group <c>hybrid</c>.</summary>
    /// <remarks>It replaces one that was added before, and does not read that one's options. A node with a key adds it
    /// by that key.</remarks>
    public static PinyonBuilder AddHybridCache(
        this PinyonBuilder builder, Action<PinyonHybridCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return AddCache(builder, builder.Key, HybridGroup, configure);
    }

    /// <summary>Adds a <see cref="HybridCache"/> as a keyed service, with entries and tags of its own.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="serviceKey">The key. As text it names the cache's options, and its group <c>hybrid-KEY</c>.</param>
    /// <param name="configure">What differs from the defaults.</param>
    public static PinyonBuilder AddKeyedHybridCache(
        this PinyonBuilder builder, object serviceKey, Action<PinyonHybridCacheOptions>? configure = null)
    {
        string name = $"{serviceKey}";
        ArgumentException.ThrowIfNullOrWhiteSpace(name, nameof(serviceKey));
        ArgumentNullException.ThrowIfNull(builder);
        return AddCache(builder, serviceKey, $"{HybridGroup}-{name}", configure);
    }

    /// <summary>Adds a group of objects: the service <see cref="TypedGroup{T}"/>, by its name as key, and without a key
    /// for the first group of that type.</summary>
    public static PinyonBuilder AddTypedGroup<T>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(builder);
        string key = builder.Key is null ? name : $"{builder.Key}/{name}";
        builder.Services.TryAddSingleton<ValueCodecs>();
        builder.Services.TryAddKeyedSingleton(key, (services, _) =>
            new TypedGroup<T>(GroupOf(services, builder, name), services.GetRequiredService<ValueCodecs>().Of<T>()));
        builder.Services.TryAddSingleton(services => services.GetRequiredKeyedService<TypedGroup<T>>(key));
        return builder.AddGroup(name, configure);
    }

    /// <summary>Same, and the owner of a missing key loads it with a service, scoped unless it is registered.</summary>
    public static PinyonBuilder AddTypedGroup<
        T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TLoader>(
        this PinyonBuilder builder, string name, Action<GroupOptions>? configure = null)
        where T : class
        where TLoader : class, ITypedLoader<T>
    {
        builder.AddTypedGroup<T>(name).Services.TryAddScoped<TLoader>();
        return builder.AddGroup<SerializingLoader<T, TLoader>>(name, configure);
    }

    /// <summary>Describes types for JSON without reflection, which trimming and native AOT need.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="context">A source-generated context; its own options apply to its types.</param>
    public static PinyonBuilder AddJsonContext(this PinyonBuilder builder, JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddKeyedSingleton<JsonSerializerContext>(ValueCodecs.JsonKey, context);
        return builder;
    }

    /// <summary>Serializes one type with this, in all caches of the application, and not as JSON.</summary>
    public static PinyonBuilder AddSerializer<T>(this PinyonBuilder builder, IHybridCacheSerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(serializer);
        return builder;
    }

    /// <summary>Same, for all types that a factory accepts. The one that was added last is asked first.</summary>
    public static PinyonBuilder AddSerializerFactory(this PinyonBuilder builder, IHybridCacheSerializerFactory factory)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(factory);
        return builder;
    }

    private static PinyonBuilder AddCache(
        PinyonBuilder builder, object? key, string group, Action<PinyonHybridCacheOptions>? configure)
    {
        string name = $"{key}";
        IServiceCollection services = builder.AddGroup(group).Services.AddLogging().AddMetrics();
        services.TryAddSingleton<ValueCodecs>();
        if (configure is not null) services.Configure(name, configure);
        builder.Options.Configure<IOptionsFactory<PinyonHybridCacheOptions>>((node, options) =>
            node.HybridCaches[group] = options.Create(name));
        services.RemoveAllKeyed<HybridCache>(key).AddKeyedSingleton<HybridCache>(key, (all, _) =>
            all.GetRequiredKeyedService<PinyonHybridCache>(key));
        services.RemoveAllKeyed<PinyonHybridCache>(key).AddKeyedSingleton<PinyonHybridCache>(key, (all, _) =>
            new ClusterHybridCache(
                GroupOf(all, builder, group),
                all.GetRequiredService<IOptionsMonitor<PinyonOptions>>().Get(builder.Key).HybridCaches[group],
                all));
        return builder;
    }

    private static Group GroupOf(IServiceProvider services, PinyonBuilder builder, string name) =>
        services.GetRequiredKeyedService<PinyonNode>(builder.Key).Group(name);

    private sealed class SerializingLoader<T, TLoader>(TLoader loader, ValueCodecs codecs) : IGroupLoader
        where T : class
        where TLoader : ITypedLoader<T>
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
            await loader.LoadAsync(key.ToString(), cancellationToken) is { } value
                ? LoadResult.Found(codecs.Of<T>().ToBytes(value))
                : LoadResult.NotFound;
    }
}
