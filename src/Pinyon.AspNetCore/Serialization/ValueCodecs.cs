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

/// <summary>Finds the serializer of each type, once.</summary>
/// <remarks>
/// In this order: the service <see cref="IHybridCacheSerializer{T}"/>; text and bytes as they are; the services
/// <see cref="IHybridCacheSerializerFactory"/>, the last one first; JSON.
/// </remarks>
internal sealed class ValueCodecs(IServiceProvider services)
{
    /// <summary>The key of the services that describe JSON; Microsoft's implementation looks there too.</summary>
    public static readonly Type JsonKey = typeof(IHybridCacheSerializer<>);

    private readonly ConcurrentDictionary<Type, object> _codecs = new();
    private readonly JsonSerializerOptions _json = JsonOf(services, JsonKey) ?? Completed(new()
    {
        IncludeFields = true,   // tuples have nothing else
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

    // Only the name of the serializer's type: its assembly's version changes with every release.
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

    // A type that JSON cannot describe fails when it is written, like any other value that cannot be.
    private static ValueCodec<T> Json<T>(JsonSerializerOptions options) => new(
        "json",
        (value, target) =>
        {
            using var writer = new Utf8JsonWriter(target);
            JsonSerializer.Serialize(writer, value, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)));
        },
        bytes => JsonSerializer.Deserialize(bytes.Span, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)))!);
}
