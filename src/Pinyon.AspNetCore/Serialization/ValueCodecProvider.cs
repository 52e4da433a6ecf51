using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Serialization.Copying;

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
/// The default serializers of Microsoft's HybridCache are skipped, so that registering that cache too does not change
/// the format of the values.
/// </remarks>
internal sealed class ValueCodecProvider(IServiceProvider services)
{
    /// <summary>
    /// The service key under which JSON serializer options and contexts are registered. Microsoft's HybridCache
    /// implementation looks up its options under the same key.
    /// </summary>
    public static readonly Type JsonServiceKey = typeof(IHybridCacheSerializer<>);

    private const string MicrosoftSerializerNamespace = "Microsoft.Extensions.Caching.Hybrid.Internal";

    private readonly ConcurrentDictionary<Type, object> _codecs = new();
    private readonly string? _author = services.GetEntryAuthor();
    private readonly JsonSerializerOptions _defaultJsonOptions =
        FindJsonOptions(services, JsonServiceKey) ?? FreezeWithResolver(new()
        {
            IncludeFields = true, // Value tuples have only fields, and would otherwise be serialized as empty objects.
        });

    public ValueCodec<T> GetCodec<T>() =>
        (ValueCodec<T>)_codecs.GetOrAdd(typeof(T), static (_, codecs) => codecs.CreateCodec<T>(), this);

    private static JsonSerializerOptions? FindJsonOptions(IServiceProvider services, Type key) =>
        services.GetKeyedService<JsonSerializerOptions>(key) is { } registered
            ? FreezeWithResolver(new(registered))
            : null;

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming turns the switch off.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Native AOT turns the switch off.")]
    private static JsonSerializerOptions FreezeWithResolver(JsonSerializerOptions options)
    {
        options.TypeInfoResolver ??= JsonSerializer.IsReflectionEnabledByDefault
            ? new DefaultJsonTypeInfoResolver()
            : JsonTypeInfoResolver.Combine();
        options.MakeReadOnly();
        return options;
    }

    // Wraps a custom serializer in a codec. The format name is the serializer's simple type name, because the
    // assembly-qualified name contains a version, and every release would then make the cached values unreadable.
    private ValueCodec<T> CreateCustomCodec<T>(IHybridCacheSerializer<T> serializer) =>
        new(serializer.GetType().Name, _author, serializer.Serialize, bytes => serializer.Deserialize(new(bytes)))
        {
            ComparesCopies = !ValueCodec<T>.IsBlazorView,
            LazyCopier = new(() => TreeCopier<T>.ForOtherSerializer(_defaultJsonOptions)),
            DataModel = services.GetService<IDataModel>(),
        };

    private static bool IsCustom(object serializer) => serializer.GetType().Namespace != MicrosoftSerializerNamespace;

    private static void WriteText(string text, IBufferWriter<byte> target)
    {
        Span<byte> bytes = target.GetSpan(Encoding.UTF8.GetByteCount(text));
        if (Utf8.FromUtf16(text, bytes, out _, out int written, replaceInvalidSequences: false) != OperationStatus.Done)
        {
            throw new ArgumentException($"The text {StrictUtf8.GetValidationError(text)}.", nameof(text));
        }

        target.Advance(written);
    }

    private object CreateCodec<T>()
    {
        if (services.GetService<IHybridCacheSerializer<T>>() is { } registered && IsCustom(registered))
        {
            return CreateCustomCodec(registered);
        }

        if (typeof(T) == typeof(string))
        {
            return new ValueCodec<string>(
                "text", _author, WriteText, static bytes => Encoding.UTF8.GetString(bytes.Span))
            {
                IsLossless = true,
            };
        }

        if (typeof(T) == typeof(byte[]))
        {
            return new ValueCodec<byte[]>(
                "bytes", _author, static (all, target) => target.Write(all), static bytes => bytes.ToArray());
        }

        foreach (var factory in services.GetServices<IHybridCacheSerializerFactory>().Reverse())
        {
            if (IsCustom(factory) && factory.TryCreateSerializer(out IHybridCacheSerializer<T>? serializer))
            {
                return CreateCustomCodec(serializer);
            }
        }

        JsonSerializerContext? generated = services.GetKeyedServices<JsonSerializerContext>(JsonServiceKey)
            .LastOrDefault(static context => context.GetTypeInfo(typeof(T)) is not null);
        return CreateJsonCodec<T>(
            FindJsonOptions(services, typeof(IHybridCacheSerializer<T>)) ?? generated?.Options ?? _defaultJsonOptions);
    }

    // Creates a codec that uses JSON. The type information is looked up on each use instead of here, so that an
    // unsupported type fails when a value is written, like any other serialization error.
    private ValueCodec<T> CreateJsonCodec<T>(JsonSerializerOptions options) => new(
        "json",
        _author,
        (value, target) =>
        {
            // Only a converter can write invalid JSON, and its output is read back before it is stored.
            using var writer = new Utf8JsonWriter(target, new JsonWriterOptions { SkipValidation = true });
            JsonSerializer.Serialize(writer, value, options.GetTypeInfo<T>());
        },
        bytes => JsonSerializer.Deserialize(bytes.Span, options.GetTypeInfo<T>())!)
    {
        ComparesCopies = true,
        JsonOptions = options,
        LazyCopier = new(() => TreeCopier<T>.ForJson(options)),
        DataModel = services.GetService<IDataModel>(),
    };
}
