using System.CodeDom.Compiler;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>
/// Follows the JSON contracts of a type and of its parts, and creates a <see cref="PartCopier{T}"/> for each. On the
/// way, it proves that JSON loses nothing of these types. Whatever it does not know ends the proof, or the build.
/// </summary>
[RequiresDynamicCode("Creates generic types.")]
internal sealed class CopierBuilder(JsonSerializerOptions options)
{
    private const int DefaultJsonDepth = 64;

    /// <summary>The last levels of nesting are left to JSON, whose reader and writer count differently.</summary>
    private const int DepthMargin = 2;

    private static readonly Type[] Lists =
    [
        typeof(List<>), typeof(IList<>), typeof(ICollection<>), typeof(IEnumerable<>), typeof(IReadOnlyList<>),
        typeof(IReadOnlyCollection<>),
    ];

    private static readonly Type[] Sets = [typeof(HashSet<>), typeof(ISet<>)];

    private static readonly Type[] Dictionaries =
        [typeof(Dictionary<,>), typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>)];

    /// <summary>The keys that are known to survive their conversion to a property name.</summary>
    private static readonly Type[] LosslessKeys = [typeof(string), typeof(int), typeof(long), typeof(Guid)];

    private readonly Dictionary<Type, object> _parts = [];
    private readonly List<(IObjectCopier Copier, ObjectLayout Layout)> _objects = [];

    /// <summary>Whether JSON restores every value that passes a <see cref="CopyCheck"/> as an original.</summary>
    public bool IsLossless { get; private set; } = WritesEverything(options);

    /// <summary>Whether the type is one object, whose fields are all immutable and a part of its contract.</summary>
    public bool IsFlat => _objects is [(_, { Unwritten: [] } layout)]
        && layout.Members.All(member => _parts[member.Field.FieldType] is IImmutablePart);

    public int MaxDepth => (options.MaxDepth is > 0 and < DefaultJsonDepth ? options.MaxDepth : DefaultJsonDepth)
        - DepthMargin;

    /// <summary>Returns the <see cref="PartCopier{T}"/> of a cached type, or null if only JSON can copy it.</summary>
    public object? BuildRoot(Type type)
    {
        // IgnoreCycles changes only how a cycle is written, and a cycle fails the check.
        if (options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles) return null;
        if (!options.TypeInfoResolverChain.All(IsUnmodified)) return null;
        if (Build(type) is not { } root) return null;

        foreach ((IObjectCopier copier, ObjectLayout layout) in _objects) copier.Compile(layout, _parts);
        return root;
    }

    // A modifier or another resolver can replace the accessors of a contract, which would still name its members.
    private static bool IsUnmodified(IJsonTypeInfoResolver resolver) => resolver is JsonSerializerContext
        ? resolver.GetType().IsDefined(typeof(GeneratedCodeAttribute), inherit: false)
        : resolver is DefaultJsonTypeInfoResolver { Modifiers: [] }
            && resolver.GetType() == typeof(DefaultJsonTypeInfoResolver);

    // A generated context can list members and types that it fails to read.
#pragma warning disable SYSLIB0020 // IgnoreNullValues is obsolete, but still has its effect.
    private static bool WritesEverything(JsonSerializerOptions options) =>
        options.TypeInfoResolverChain is [DefaultJsonTypeInfoResolver]
        && options is { DefaultIgnoreCondition: JsonIgnoreCondition.Never, IgnoreNullValues: false }
        && options is { IgnoreReadOnlyFields: false, IgnoreReadOnlyProperties: false }
        && options is { DictionaryKeyPolicy: null, RespectNullableAnnotations: false }
        && WritesNumbers(options.NumberHandling);
#pragma warning restore SYSLIB0020

    private static bool WritesNumbers(JsonNumberHandling? handling) =>
        handling?.HasFlag(JsonNumberHandling.WriteAsString) is not true;

    private static bool IsBuiltIn(JsonConverter converter) =>
        converter.GetType().Assembly == typeof(JsonSerializer).Assembly;

    private static bool HasCallbacks(JsonTypeInfo contract) =>
        contract is not { OnSerializing: null, OnSerialized: null, OnDeserializing: null, OnDeserialized: null };

    private static bool IsAnyOf(Type type, Type[] definitions) => Array.Exists(definitions, type.IsGeneric);

    [UnconditionalSuppressMessage("Trimming", "IL2055", Justification = "The copiers do not reflect on their types.")]
    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "The attribute preserves the constructor.")]
    private static object? Create(
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] Type definition,
        Type[] types,
        params object?[] arguments) =>
        arguments.Contains(null) ? null : Activator.CreateInstance(definition.MakeGenericType(types), arguments);

    private object? Build(Type type)
    {
        if (_parts.TryGetValue(type, out object? known)) return known;

        JsonTypeInfo contract = options.GetTypeInfo(type);
        if (!IsBuiltIn(contract.Converter) || HasCallbacks(contract)) return null;
        if (contract.PolymorphismOptions is not null) return null;

        IsLossless &= WritesNumbers(contract.NumberHandling);
        object? copier = Nullable.GetUnderlyingType(type) is { } content ? BuildNullable(content) : contract.Kind switch
        {
            JsonTypeInfoKind.Object => BuildObject(contract),
            JsonTypeInfoKind.Enumerable => BuildSequence(type, contract.ElementType!),
            JsonTypeInfoKind.Dictionary => BuildDictionary(type, contract.KeyType!, contract.ElementType!),
            _ => type.IsEnum ? Create(typeof(EnumCopier<>), [type], contract) : ScalarCopiers.Find(type),
        };
        return copier is null ? null : _parts[type] = copier;
    }

    private object? BuildNullable(Type content) => Build(content) switch
    {
        IImmutablePart scalar => Create(typeof(ImmutableNullableCopier<>), [content], scalar),
        var other => Create(typeof(NullableCopier<>), [content], other),
    };

    private object? BuildSequence(Type type, Type item)
    {
        if (type.IsSZArray) return Create(typeof(ArrayCopier<>), [item], Build(item));
        if (IsAnyOf(type, Lists)) return Create(typeof(ListCopier<,>), [type, item], Build(item));

        // Only a scalar is known to have the same hash code and equality in a copy.
        return IsAnyOf(type, Sets) ? Create(typeof(SetCopier<,>), [type, item], Build(item) as IImmutablePart) : null;
    }

    private object? BuildDictionary(Type type, Type key, Type value)
    {
        if (!IsAnyOf(type, Dictionaries)) return null;
        IsLossless &= LosslessKeys.Contains(key);
        return Create(typeof(DictionaryCopier<,,>), [type, key, value], Build(key) as IImmutablePart, Build(value));
    }

    private IObjectCopier? BuildObject(JsonTypeInfo contract)
    {
        JsonObjectCreationHandling creation =
            contract.PreferredPropertyObjectCreationHandling ?? options.PreferredObjectCreationHandling;
        if (creation is JsonObjectCreationHandling.Populate) return null;
        if (ObjectLayout.Find(contract) is not { } layout) return null;

        var copier = (IObjectCopier)Create(typeof(ObjectCopier<>), [contract.Type])!;
        _parts[contract.Type] = copier;
        _objects.Add((copier, layout));

        // A computed property can depend on what a copy lacks, such as whether two members refer to one object.
        IsLossless &= layout.Unwritten is []
            && contract.Properties.Count(property => property.Get is not null) == layout.Members.Count();
        foreach (JsonPropertyInfo property in layout.Members.Select(member => member.Contract))
        {
            if (property.CustomConverter is { } converter && !IsEnumConverter(converter, property)) return null;
            if (Build(property.PropertyType) is null) return null;
            IsLossless &= property is { CustomConverter: null, ShouldSerialize: null }
                && ComparedType.IsWritten(property)
                && WritesNumbers(property.NumberHandling);
        }

        return copier;
    }

    private static bool IsEnumConverter(JsonConverter converter, JsonPropertyInfo property) =>
        IsBuiltIn(converter) && property.PropertyType.IsEnum;
}
