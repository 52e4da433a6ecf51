using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Text;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Selects the serializer for each type of cached value, and caches the selection.</summary>
/// <remarks>
/// The first of these that applies is used:
/// <list type="number">
/// <item>A registered <see cref="IHybridCacheSerializer{T}"/> service.</item>
/// <item>For strings, UTF-8; for byte arrays, the bytes themselves.</item>
/// <item>The registered <see cref="IHybridCacheSerializerFactory"/> services, starting with the last one
/// registered.</item>
/// <item>JSON.</item>
/// </list>
/// </remarks>
internal sealed class ValueCodecs(IServiceProvider services)
{
    /// <summary>
    /// The service key under which JSON serializer options and contexts are registered. Microsoft's HybridCache
    /// implementation looks up its options under the same key.
    /// </summary>
    public static readonly Type JsonKey = typeof(IHybridCacheSerializer<>);

    private readonly ConcurrentDictionary<Type, object> _codecs = new();
    private readonly JsonSerializerOptions _json = JsonOf(services, JsonKey) ?? Completed(new()
    {
        IncludeFields = true, // Value tuples have only fields, and would otherwise be serialized as empty objects.
    });

    public ValueCodec<T> Of<T>() =>
        (ValueCodec<T>)_codecs.GetOrAdd(typeof(T), static (_, codecs) => codecs.Find<T>(), this);

    private static JsonSerializerOptions? JsonOf(IServiceProvider services, Type key) =>
        services.GetKeyedService<JsonSerializerOptions>(key) is { } own ? Completed(new(own)) : null;

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming turns the switch off.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Native AOT turns the switch off.")]
    private static JsonSerializerOptions Completed(JsonSerializerOptions options)
    {
        options.TypeInfoResolver ??= JsonSerializer.IsReflectionEnabledByDefault
            ? new DefaultJsonTypeInfoResolver()
            : JsonTypeInfoResolver.Combine();
        options.MakeReadOnly();
        return options;
    }

    // Identify the format by the serializer's simple type name. The assembly-qualified name contains a version, which
    // changes with every release.
    private static ValueCodec<T> Custom<T>(IHybridCacheSerializer<T> serializer) =>
        new(serializer.GetType().Name, serializer.Serialize, bytes => serializer.Deserialize(new(bytes)));

    private object Find<T>()
    {
        if (services.GetService<IHybridCacheSerializer<T>>() is { } own) return Custom(own);
        if (typeof(T) == typeof(string))
        {
            return new ValueCodec<string>(
                "text",
                static (text, target) => target.Write(StrictUtf8.GetBytes(text)),
                static bytes => Encoding.UTF8.GetString(bytes.Span));
        }

        if (typeof(T) == typeof(byte[]))
        {
            return new ValueCodec<byte[]>("bytes", static (all, target) => target.Write(all), static b => b.ToArray());
        }

        foreach (var factory in services.GetServices<IHybridCacheSerializerFactory>().Reverse())
        {
            if (factory.TryCreateSerializer(out IHybridCacheSerializer<T>? made)) return Custom(made);
        }

        JsonSerializerContext? generated = services.GetKeyedServices<JsonSerializerContext>(JsonKey)
            .LastOrDefault(static context => context.GetTypeInfo(typeof(T)) is not null);
        return Json<T>(JsonOf(services, typeof(IHybridCacheSerializer<T>)) ?? generated?.Options ?? _json);
    }

    // The JSON type information is looked up on each use, so an unsupported type fails when a value is written, like
    // any other serialization error.
    private static ValueCodec<T> Json<T>(JsonSerializerOptions options) => new(
        "json",
        (value, target) =>
        {
            using var writer = new Utf8JsonWriter(target);
            JsonSerializer.Serialize(writer, value, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)));
        },
        bytes => JsonSerializer.Deserialize(bytes.Span, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)))!);
}
