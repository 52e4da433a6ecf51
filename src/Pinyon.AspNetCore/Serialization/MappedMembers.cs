using System.Reflection;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Provides the members that the models of an object-relational mapper map to a database.</summary>
internal interface IDataModel
{
    /// <summary>Returns the members of all known models. The object is replaced when a model becomes known.</summary>
    MappedMembers GetMappedMembers();
}

/// <summary>An immutable snapshot of the fields and properties that data models map.</summary>
/// <param name="data">The members that a database stores as a part of their object.</param>
/// <param name="navigations">The members that refer to independent entities.</param>
/// <param name="entities">The classes of the independent entities.</param>
internal sealed class MappedMembers(IEnumerable<MemberInfo> data, IEnumerable<MemberInfo> navigations, Type[] entities)
{
    private readonly HashSet<(Type?, string)> _data = [.. data.Select(GetKey)];
    private readonly HashSet<(Type?, string)> _navigations = [.. navigations.Select(GetKey)];

    public static MappedMembers None { get; } = new([], [], []);

    /// <summary>Returns false if there are models, and none of their entities can have the type.</summary>
    public bool MayBeEntity(Type type) =>
        entities.Length == 0 || entities.Any(entity => entity.IsAssignableTo(type) || type.IsAssignableTo(entity));

    /// <summary>Returns the role of a field and of its property. If the models disagree, it holds data.</summary>
    public MemberRole GetRole(params MemberInfo[] members)
    {
        if (members.Select(GetKey).Any(_data.Contains)) return MemberRole.Data;
        return members.Select(GetKey).Any(_navigations.Contains) ? MemberRole.Navigation : MemberRole.Unmapped;
    }

    // Two MemberInfo objects of one member are unequal if they were obtained through different subclasses.
    private static (Type?, string) GetKey(MemberInfo member) => (member.DeclaringType, member.Name);
}

/// <summary>Specifies what a data model says about a member.</summary>
internal enum MemberRole
{
    Unmapped,

    /// <summary>The member is stored as a part of its object, such as a column or an owned type.</summary>
    Data,

    /// <summary>The member refers to independent entities.</summary>
    Navigation,
}
