using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>The plan by which a <see cref="GraphComparison"/> compares the values of one type.</summary>
/// <remarks>
/// The properties that JSON writes are compared through their getters. All other state is compared through its fields,
/// because an unknown getter can load data or return new objects without end.
/// </remarks>
internal sealed class ComparedType
{
    private readonly MethodInfo? _toArray;

    /// <summary>Whether the type repeats its field, of which reflection shows only the first.</summary>
    private readonly bool _isInlineArray;

    /// <summary>The plan that <see cref="ForTypeOf"/> last looked up. Most variables hold only one type.</summary>
    private ComparedType? _lastActual;

    [DynamicDependency("ToArray", typeof(Memory<>))]
    [DynamicDependency("ToArray", typeof(ReadOnlyMemory<>))]
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "The attributes preserve the method.")]
    public ComparedType(Type type, CopyMethod method, LossDetector detector)
    {
        Type = type;
        Detector = detector;
        IsScalar = Scalars.Contains(type);
        Contract = method is CopyMethod.JsonContract ? FindContract(type, detector.Options!) : null;
        if (Contract is { Kind: JsonTypeInfoKind.None }) Contract = null;
        Method = method is CopyMethod.JsonContract && Contract is null ? CopyMethod.Serializer : method;
        IsCollection = type.GetItemTypes() is not [] && Contract is not { Kind: JsonTypeInfoKind.Object };
        MayHaveCycles = !type.IsValueType && (Contract is null || detector.Options!.ReferenceHandler is not null);
        MayBeLazy = type == typeof(IEnumerable) || type.IsGeneric(typeof(IEnumerable<>));
        IsOrderedByHash = type.IsGeneric(typeof(ImmutableHashSet<>));
        HasCount = type.IsAssignableTo(typeof(ICollection))
            || (IsCollection && !type.IsInNamespace("System.Linq") && type.GetAllProperties().Any(IsCount));
        _isInlineArray = type.IsValueType && type.IsDefined(typeof(InlineArrayAttribute), inherit: false);
        _toArray = type.IsMemory() ? type.GetMethod("ToArray") : null;
    }

    public Type Type { get; }

    public CopyMethod Method { get; }

    public LossDetector Detector { get; }

    /// <summary>The contract of an object or collection that JSON writes part by part, and otherwise null.</summary>
    public JsonTypeInfo? Contract { get; }

    public bool IsScalar { get; }

    public bool IsCollection { get; }

    /// <summary>Whether a comparison can reach a value again. Otherwise its serialization would have failed.</summary>
    public bool MayHaveCycles { get; }

    /// <summary>Whether a variable of the type can hold a query that runs on every enumeration.</summary>
    public bool MayBeLazy { get; }

    /// <summary>Whether the order of the items depends on their hash codes, which can differ in a copy.</summary>
    public bool IsOrderedByHash { get; }

    /// <summary>Whether the type is a collection that holds its items, instead of computing them.</summary>
    public bool HasCount { get; }

    /// <summary>The members of an object, or those that an application's collection has besides its items.</summary>
    public ComparedMember[] Members => field ??=
    [
        .. WrittenProperties.Select(property => new ComparedMember(this, property)),
        .. StoredMembers.Where(member => !member.IsAlwaysReference),
    ];

    /// <summary>The members that refer to independent objects, and that a copy may lack.</summary>
    public ComparedMember[] References => field ??= [.. StoredMembers.Where(member => member.IsAlwaysReference)];

    /// <summary>Whether reflection does not show the type's state, so that only <c>Equals</c> can compare it.</summary>
    public bool HasHiddenState => Members.Length == 0 ? MayLackMetadata : _isInlineArray;

    /// <summary>Whether the type's own <c>Equals</c> decides which of its private fields matter.</summary>
    public bool DefinesEquality =>
        Contract is null && !ReferenceClassifier.IsEntity(Type) && !Array.Exists(Properties, IsRecordMarker);

    public ComparerReader Comparers => field ??= ComparerReader.For(Type);

    /// <summary>The plan for the items of a collection, or for the values of a dictionary.</summary>
    public ComparedType ItemPlan =>
        field ??= Detector.Describe(Contract?.ElementType ?? Type.GetItemTypes()[^1], Method);

    /// <summary>The plan for an object of any type that is not serialized.</summary>
    public ComparedType Unknown => Detector.Describe(typeof(object), CopyMethod.Omitted);

    private PropertyInfo[] Properties =>
        field ??= [.. Type.GetAllProperties().Where(each => each.CanRead && each.GetIndexParameters().Length == 0)];

    private ComparedMember[] StoredMembers =>
        field ??= [.. GetStoredMembers().Select(DescribeStored).OfType<ComparedMember>()];

    private IEnumerable<JsonPropertyInfo> WrittenProperties => Contract?.Properties.Where(IsWritten) ?? [];

    // Under native AOT, a type can have fields that reflection does not list.
    private bool MayLackMetadata => !RuntimeFeature.IsDynamicCodeSupported && Method switch
    {
        CopyMethod.JsonContract => Type.IsValueType && Contract!.Properties.Count == 0,
        CopyMethod.Omitted => Type != typeof(object),
        _ => false,
    };

    /// <summary>Returns the JSON contract of a type, or null if the serializer does not support the type.</summary>
    public static JsonTypeInfo? FindContract(Type type, JsonSerializerOptions options)
    {
        try
        {
            return options.TryGetTypeInfo(type, out JsonTypeInfo? contract) ? contract : null;
        }
        catch (Exception)
        {
            return null; // A value's runtime type need not be serializable itself.
        }
    }

    /// <summary>Returns true if JSON writes a property of a contract.</summary>
    public static bool IsWritten(JsonPropertyInfo property) =>
        property.Get is not null && !IsIgnored(property.AttributeProvider as MemberInfo);

    /// <summary>Returns the plan for the runtime type of a value that has this plan's declared type.</summary>
    public ComparedType ForTypeOf(object value)
    {
        Type type = value.GetType();
        if (type == Type) return this;
        return _lastActual is { } last && last.Type == type ? last : _lastActual = Detector.Describe(type, Method);
    }

    /// <summary>Returns the items of a collection, or null if they cannot be read.</summary>
    public IEnumerable? GetItems(object collection) =>
        (_toArray?.Invoke(collection, parameters: null) ?? collection) as IEnumerable;

    /// <summary>Calls all getters of a copy, so that it computes whatever it computes on demand.</summary>
    public void ReadProperties(object copy)
    {
        foreach (PropertyInfo property in Properties) property.TryRead(copy);
    }

    /// <summary>Returns the loss of a part that has this declared type.</summary>
    public LostPart DescribeLoss(LostPart part) =>
        Type == typeof(object) ? part with { Cause = LossCause.DeclaredAsObject } : part;

    private static bool IsCount(PropertyInfo property) => property.Name is "Count";

    private static bool IsRecordMarker(PropertyInfo property) => property.Name is "EqualityContract";

    private static bool IsIgnored(MemberInfo? member) => member?.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
        is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting;

    // Other serializers have attributes such as IgnoreDataMember, IgnoreMember and ProtoIgnore.
    private static bool HasIgnoreAttribute(MemberInfo? member) => IsIgnored(member)
        || member?.CustomAttributes.Any(attribute => attribute.AttributeType != typeof(JsonIgnoreAttribute)
            && attribute.AttributeType.Name.Contains("Ignore", StringComparison.Ordinal)) is true;

    // Under native AOT, a generated context preserves the metadata of all properties, but not that of their fields.
    private IEnumerable<MemberInfo> GetStoredMembers()
    {
        FieldInfo[] fields = [.. Type.GetAllFields()];
        if (RuntimeFeature.IsDynamicCodeSupported) return fields;
        return Properties
            .Where(each => each.CanWrite || each.GetMethod!.IsDefined(typeof(CompilerGeneratedAttribute)))
            .Where(each => !Array.Exists(fields, field => field.IsBackingFieldOf(each.Name)))
            .Concat<MemberInfo>(fields);
    }

    // Returns null for a member that is compared through its JSON property, or that holds a collection's items.
    private ComparedMember? DescribeStored(MemberInfo stored)
    {
        PropertyInfo? property = stored is FieldInfo field ? FindProperty(field) : (PropertyInfo)stored;
        MemberInfo member = property ?? stored;
        if (IsCollection && !IsAddedToCollection(stored, property)) return null;
        if (WrittenProperties.Any(each => IsContractOf(each, member) || IsContractOf(each, stored))) return null;

        bool isRemovedFromContract =
            Contract is { Kind: JsonTypeInfoKind.Object } && property is { GetMethod.IsPublic: true };
        bool isIgnored = isRemovedFromContract || HasIgnoreAttribute(stored) || HasIgnoreAttribute(property);

        // A union's contract has no properties, although JSON writes its value, which is never a mere reference.
        bool isUnion = Type.IsDefined(typeof(UnionAttribute), inherit: false);
        MemberRole role = isUnion ? MemberRole.Data : Detector.MappedMembers.GetRole(stored, member);
        var classifier = new ReferenceClassifier(
            Type, member, isIgnored || Method is CopyMethod.Omitted, role, Detector.MappedMembers);
        bool isWrittenWhole = Method is CopyMethod.Serializer || Contract is { Kind: JsonTypeInfoKind.Union };
        bool isSerialized = isWrittenWhole && !isIgnored;
        return isSerialized
            ? new(this, stored, property, CopyMethod.Serializer, classifier, LossCause.Altered)
            : new(this, stored, property, CopyMethod.Omitted, classifier, ExplainOmission(isIgnored));
    }

    private LossCause ExplainOmission(bool isIgnored)
    {
        if (isIgnored) return LossCause.Ignored;
        return IsCollection ? LossCause.InCollection : LossCause.NotWritten;
    }

    private static bool IsContractOf(JsonPropertyInfo contract, MemberInfo member) =>
        ((contract.AttributeProvider as MemberInfo)?.Name ?? contract.Name) == member.Name;

    private PropertyInfo? FindProperty(FieldInfo field) =>
        Array.Find(Properties, each => field.Name.StartsWith($"<{each.Name}>", StringComparison.Ordinal))
        ?? Array.Find(Properties, each => field.IsBackingFieldOf(each.Name));

    // The other fields of a collection hold its items, or depend on how the items were added.
    private static bool IsAddedToCollection(MemberInfo stored, PropertyInfo? property)
    {
        Type owner = stored.DeclaringType!;
        if (owner.IsFramework() || owner.Name.StartsWith('<')) return false;
        if (property is { GetMethod.IsPublic: true })
        {
            return property.Name is not ("Count" or "Length" or "Capacity" or "Comparer" or "IsReadOnly" or "SyncRoot");
        }

        return stored is FieldInfo field
            && (field.IsPublic || (field.IsInitOnly && ImmutabilityChecker.IsAlwaysImmutable(field.FieldType)));
    }
}
