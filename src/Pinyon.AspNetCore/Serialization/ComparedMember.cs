using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>A property that JSON writes or a field with data, which a <see cref="GraphComparison"/> compares.</summary>
internal sealed class ComparedMember
{
    private readonly ComparedType _owner;
    private readonly Type _type;
    private readonly CopyMethod _method;
    private readonly Func<object, object?> _get;

    /// <summary>The property whose value the field holds, or null.</summary>
    private readonly PropertyInfo? _property;

    /// <summary>Classifies the member's values, or is null if its declared type shows that it holds data.</summary>
    private readonly ReferenceClassifier? _classifier;

    private readonly ConcurrentDictionary<Type, bool>? _isReferenceByType;

    /// <summary>Describes a property that JSON writes.</summary>
    public ComparedMember(ComparedType owner, JsonPropertyInfo property)
    {
        _owner = owner;
        _type = property.PropertyType;
        _method = property.CustomConverter is null ? CopyMethod.JsonContract : CopyMethod.Serializer;
        bool isSet = property is { Set: not null } or { AssociatedParameter: not null }
            or { ObjectCreationHandling: JsonObjectCreationHandling.Populate };
        Loss = new LostPart($"{owner.Type.Name}.{property.Name}", isSet ? LossCause.Altered : LossCause.NotSet);

        // JSON writes nothing for empty extension data, which therefore becomes null.
        Func<object, object?> get = property.Get!;
        _get = property.IsExtensionData ? each => NullIfEmpty(get(each)) : get;
    }

    /// <summary>Describes a field, or an automatic property whose field native AOT does not list.</summary>
    public ComparedMember(
        ComparedType owner,
        MemberInfo stored,
        PropertyInfo? property,
        CopyMethod method,
        ReferenceClassifier classifier,
        LossCause cause)
    {
        _owner = owner;
        _type = stored.GetValueType();
        _method = method;
        _get = stored is FieldInfo field ? field.GetValue : ((PropertyInfo)stored).GetValue;
        _property = property;
        Loss = new LostPart($"{stored.DeclaringType!.Name}.{(property ?? stored).Name}", cause);
        IsStored = true;
        IsAlwaysReference = classifier.IsReference(_type);
        IsInternalDetail = stored is FieldInfo { IsPublic: false }
            && !classifier.IsMappedAsData
            && property?.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) is not true;

        Type target = ReferenceClassifier.GetTarget(_type);
        if (classifier.IsMappedAsData || (target != typeof(object) && !target.IsAbstract)) return;
        _classifier = classifier;
        _isReferenceByType = new();
    }

    /// <summary>The names of the member's owner and of the member, for messages.</summary>
    public string Name => Loss.Name;

    /// <summary>Describes the member for the case that a copy lacks its value.</summary>
    public LostPart Loss { get; }

    /// <summary>Whether reading the member runs no code of the application.</summary>
    public bool IsStored { get; }

    /// <summary>Whether the member refers to independent objects, whatever its value.</summary>
    public bool IsAlwaysReference { get; }

    /// <summary>Whether the member is a field that is not public, mapped or that of an automatic property.</summary>
    public bool IsInternalDetail { get; }

    /// <summary>The plan for the member's declared type.</summary>
    public ComparedType Plan => field ??= _owner.Detector.Describe(_type, _method);

    /// <summary>Reads the member, and returns false if its getter throws.</summary>
    public bool TryGet(object owner, out object? value)
    {
        try
        {
            value = _get(owner);
            return true;
        }
        catch (Exception)
        {
            value = null;
            return false;
        }
    }

    /// <summary>Returns true if a value of the member has no data, but at most refers to independent objects.</summary>
    public bool IsReference(object? value) => _classifier is not null && value switch
    {
        ICollection { Count: 0 } => ReferenceClassifier.GetTarget(_type) != typeof(object),
        ICollection items => items.Cast<object?>().All(IsSingleReference),
        _ => IsSingleReference(value),
    };

    /// <summary>Returns the objects with data to which a value of the member refers, without services.</summary>
    public IEnumerable<object> GetReferencedObjects(object? value) =>
        ReferenceClassifier.IsService(ReferenceClassifier.GetTarget(_type)) ? [] : Flatten(value);

    /// <summary>Calls the code that would fill the field if the field only remembered a result.</summary>
    public void Initialize(object owner)
    {
        bool isNumber = _type == typeof(int) || _type == typeof(int?);
        if (isNumber && IsInternalDetail && Name.Contains("hash", StringComparison.OrdinalIgnoreCase))
        {
            _ = owner.GetHashCode();
        }

        _property?.TryRead(owner);
    }

    private static object? NullIfEmpty(object? value) =>
        value is IEnumerable items && !items.Cast<object?>().Any() ? null : value;

    // A lazy sequence counts as one object, because enumerating it could load data.
    private IEnumerable<object> Flatten(object? value) => value switch
    {
        null or IQueryable => [],
        IDictionary entries => entries.Values.Cast<object?>().SelectMany(Flatten),
        IEnumerable items when Plan.ForTypeOf(value).HasCount => items.Cast<object?>().SelectMany(Flatten),
        _ => ReferenceClassifier.HoldsData(value.GetType()) ? [value] : [],
    };

    private bool IsSingleReference(object? value) => value is null || _isReferenceByType!.GetOrAdd(
        value.GetType(), static (type, classifier) => classifier.IsReferenceAtRunTime(type), _classifier!);
}
