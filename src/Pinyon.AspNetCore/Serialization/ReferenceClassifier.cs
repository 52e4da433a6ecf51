using System.Collections;
using System.ComponentModel.DataAnnotations;
using System.ComponentModel.DataAnnotations.Schema;
using System.Reflection;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Decides whether a member that is not serialized refers to an independent object, or holds data of its own object,
/// which a copy must have. In doubt, a member holds data. A copy may lack a reference only to a service, or to an
/// object that is serialized elsewhere in the value.
/// </summary>
/// <param name="owner">The type of the objects that have the member.</param>
/// <param name="member">The property, or else the field.</param>
/// <param name="isIgnored">Whether the application has excluded the member from serialization.</param>
/// <param name="role">What the data models say about the member, which overrides all conventions.</param>
/// <param name="models">Tells which classes are entities.</param>
internal sealed class ReferenceClassifier(
    Type owner, MemberInfo member, bool isIgnored, MemberRole role, MappedMembers models)
{
    /// <summary>Ends the search for the items of a collection that contains its own type.</summary>
    private const int MaxCollectionDepth = 8;

    public bool IsMappedAsData => role is MemberRole.Data;

    /// <summary>Returns the type, or the type of the innermost items if it is a collection.</summary>
    public static Type GetTarget(Type type)
    {
        for (int depth = 0; depth < MaxCollectionDepth && type.GetItemTypes() is [.., Type item]; depth++) type = item;
        return Nullable.GetUnderlyingType(type) ?? type;
    }

    /// <summary>Returns true if the type has a key, by the conventions or attributes of EF Core.</summary>
    public static bool IsEntity(Type type) => HasAttribute(type, "PrimaryKeyAttribute")
        || type.GetAllProperties().Any(property => property.IsDefined(typeof(KeyAttribute))
            || property.Name.Equals("Id", StringComparison.OrdinalIgnoreCase)
            || property.Name.Equals($"{property.DeclaringType!.Name}Id", StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns true if a member of the type refers to a service, a parent or another entity.</summary>
    public bool IsReference(Type type)
    {
        if (IsMappedAsData) return false;
        if (isIgnored && role is MemberRole.Navigation) return true;

        Type target = GetTarget(type);
        if (Scalars.Contains(target) || target.IsValueType) return false;
        if (IsService(target) || type.IsAssignableTo(typeof(IQueryable))) return true;
        if (target.IsFramework() || IsOwned(target)) return false;
        if (isIgnored) return LooksLikeEntity(target) || LeadsToOwner(target, []);

        // An object's children are its data even if they are entities, so only a parent may be missing.
        bool isPublic = member is FieldInfo { IsPublic: true } or PropertyInfo { GetMethod.IsPublic: true };
        return !isPublic && target == type && LeadsToOwner(target, []);
    }

    /// <summary>Classifies an object in a member whose declared type, such as an interface, says too little.</summary>
    public bool IsReferenceAtRunTime(Type type)
    {
        if (type.IsValueType || Scalars.Contains(type) || type.IsAssignableTo(typeof(IEnumerable))) return false;
        return IsReference(type) || !ExposesData(type);
    }

    /// <summary>Returns true for a type whose objects do work instead of holding data.</summary>
    public static bool IsService(Type type) => type.IsAssignableTo(typeof(Delegate))
        || type.IsAssignableTo(typeof(TimeProvider))
        || type.IsGeneric(typeof(Lazy<>))
        || (type.IsAssignableTo(typeof(IDisposable)) && !type.IsAssignableTo(typeof(Stream)))
        || type.IsInNamespace("System.Threading")
        || (type.IsInterface && type.IsInNamespace("Microsoft"));

    /// <summary>Returns true for the runtime type of a referenced object that is no service.</summary>
    public static bool HoldsData(Type type) => !IsService(type) && ExposesData(type);

    private static bool ExposesData(Type type) => type.GetAllFields().Any(field => field.IsPublic)
        || type.GetAllProperties().Any(property => property.GetMethod is { IsPublic: true });

    private static bool IsOwned(Type type) =>
        type.IsDefined(typeof(ComplexTypeAttribute)) || HasAttribute(type, "OwnedAttribute");

    private static bool HasAttribute(Type type, string name) =>
        type.CustomAttributes.Any(attribute => attribute.AttributeType.Name == name);

    private bool LooksLikeEntity(Type target) =>
        models.MayBeEntity(target) && (IsEntity(target) || HasForeignKey(target));

    // A foreign key is named after its navigation and the other entity's key, such as CountryCode.
    private bool HasForeignKey(Type target) => member.IsDefined(typeof(ForeignKeyAttribute))
        || target.GetAllProperties()
            .Select(key => member.Name + key.Name)
            .Append($"{member.Name}Id")
            .Intersect(owner.GetAllProperties().Select(property => property.Name))
            .Any();

    private bool LeadsToOwner(Type type, HashSet<Type> visited)
    {
        if (type.IsFramework() || Scalars.Contains(type) || !visited.Add(type)) return false;
        if (type.IsAssignableTo(owner) || (type.IsClass && owner.IsAssignableTo(type))) return true;

        // Each instance of a generic type can have a member of a larger instance, without end.
        if (type.IsGenericType && !visited.Add(type.GetGenericTypeDefinition())) return false;
        return type.GetAllFields().Select(field => field.FieldType)
            .Concat(type.GetAllProperties().Select(property => property.PropertyType))
            .Any(each => LeadsToOwner(GetTarget(each), visited));
    }
}
