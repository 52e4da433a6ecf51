using System.Collections;
using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Selects the members of a type that <see cref="JsonLossDetector"/> compares.</summary>
internal sealed class ComparedType(Type type, JsonSerializerOptions options)
{
    /// <summary>The type's JSON contract, or null if the serializer does not know or support the type.</summary>
    public JsonTypeInfo? Contract { get; } = FindContract(type, options);

    /// <summary>Whether a variable of the type can hold a query that runs on every enumeration.</summary>
    public bool MayBeLazy { get; } = type == typeof(IEnumerable) || IsGeneric(type, typeof(IEnumerable<>));

    /// <summary>Whether the order of the items depends on their hash codes, which can differ in a copy.</summary>
    public bool IsOrderedByHash { get; } = IsGeneric(type, typeof(ImmutableHashSet<>));

    /// <summary>The members that JSON writes for an object, and the fields with data that it omits.</summary>
    public ComparedMember[] ObjectMembers => field ??=
    [
        .. Contract!.Properties.Where(IsCompared).Select(property => new ComparedMember(Contract.Type, property)),
        .. Contract.Type.GetAllFields().Where(HoldsOmittedData).Select(each => new ComparedMember(each)),
    ];

    /// <summary>The public members that an application's collection class has besides its items.</summary>
    public ComparedMember[] CollectionMembers => field ??=
    [
        .. type.GetAllProperties()
            .Where(each => each.GetMethod is { IsPublic: true } && each.GetIndexParameters().Length == 0)
            .Where(IsAddedToCollection)
            .Select(each => new ComparedMember(each)),
        .. type.GetAllFields()
            .Where(each => each.IsPublic && IsAddedToCollection(each))
            .Select(each => new ComparedMember(each)),
    ];

    private static JsonTypeInfo? FindContract(Type type, JsonSerializerOptions options)
    {
        try
        {
            if (!options.TryGetTypeInfo(type, out JsonTypeInfo? contract)) return null;
            return contract.Kind is not JsonTypeInfoKind.None && Nullable.GetUnderlyingType(type) is { } underlying
                ? FindContract(underlying, options)
                : contract;
        }
        catch (Exception)
        {
            return null; // A member that JSON omits can have any type.
        }
    }

    private static bool IsGeneric(Type type, Type definition) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    private static bool IsCompared(JsonPropertyInfo property) => property switch
    {
        { Get: null } or { IsExtensionData: true } => false,
        { CustomConverter: not null } and ({ Set: not null } or { AssociatedParameter: not null }) => false,
        _ => property.AttributeProvider is not MemberInfo member || !IsIgnored(member),
    };

    private static bool IsIgnored(MemberInfo member) => member.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
        is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting;

    private static bool IsAddedToCollection(MemberInfo member) =>
        member.DeclaringType!.Namespace?.Split('.') is not ["System", ..]
        && member.Name is not ("Count" or "Capacity" or "Comparer" or "IsReadOnly" or "SyncRoot")
        && !IsIgnored(member);

    // Matches _name, m_name, and the compiler's names that start with <Name>.
    private static bool IsBackingField(FieldInfo field, PropertyInfo property) =>
        field.Name.StartsWith($"<{property.Name}>", StringComparison.OrdinalIgnoreCase)
        || $"_{field.Name}".EndsWith($"_{property.Name}", StringComparison.OrdinalIgnoreCase);

    private bool HoldsOmittedData(FieldInfo field)
    {
        IList<JsonPropertyInfo> written = Contract!.Properties;
        if (IsIgnored(field) || written.Any(each => (each.AttributeProvider as FieldInfo)?.Name == field.Name))
        {
            return false;
        }

        if (field.IsPublic) return true;
        bool isCoveredByProperty = Contract.Type.GetAllProperties()
            .Where(property => IsBackingField(field, property))
            .Any(property => property.GetMethod is { IsPublic: true } || IsIgnored(property));
        if (isCoveredByProperty) return false;

        // Private objects are often services, locks or caches, and writable fields often hold lazily computed results.
        // A type without properties, however, has nowhere else to keep its data.
        bool isPlainValue = ImmutabilityChecker.IsAlwaysImmutable(field.FieldType);
        return written.Count == 0
            ? isPlainValue || field.FieldType.IsAssignableTo(typeof(IEnumerable))
            : isPlainValue && (field.IsInitOnly || field.Name.StartsWith('<'));
    }
}

/// <summary>A property or field that <see cref="JsonLossDetector"/> compares.</summary>
/// <param name="Name">The names of the member's owner and of the member, for messages.</param>
/// <param name="Type">The member's declared type.</param>
/// <param name="Get">Reads the member of an object.</param>
internal sealed record ComparedMember(string Name, Type Type, Func<object, object?> Get)
{
    public ComparedMember(Type owner, JsonPropertyInfo property)
        : this($"{owner.Name}.{property.Name}", property.PropertyType, property.Get!)
    {
    }

    public ComparedMember(PropertyInfo property)
        : this(GetName(property), property.PropertyType, property.GetValue) =>
        IsStored = property.GetMethod!.IsDefined(typeof(CompilerGeneratedAttribute));

    public ComparedMember(FieldInfo field)
        : this(GetName(field), field.FieldType, field.GetValue) => IsStored = true;

    /// <summary>Whether the member is known to hold data, instead of computing it from other members.</summary>
    public bool IsStored { get; }

    /// <summary>Reads the member, and returns false if its getter throws.</summary>
    public bool TryGet(object owner, out object? value)
    {
        try
        {
            value = Get(owner);
            return true;
        }
        catch (Exception)
        {
            value = null;
            return false;
        }
    }

    // The compiler names the field of an automatic property "<Name>k__BackingField".
    private static string GetName(MemberInfo member) =>
        $"{member.DeclaringType!.Name}.{member.Name.TrimStart('<').Split('>')[0]}";
}
