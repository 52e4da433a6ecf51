using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>The steps by which JSON creates an object, if all of them only store a value in a field.</summary>
/// <param name="Constructor">The constructor that JSON calls, or null for the default value of a struct.</param>
/// <param name="Arguments">The members that are passed to the constructor, in the order of its parameters.</param>
/// <param name="Assigned">The members that are set afterwards.</param>
/// <param name="Unwritten">The other fields, which keep what the constructor has put there.</param>
internal sealed record ObjectLayout(
    ConstructorInfo? Constructor, StoredMember[] Arguments, StoredMember[] Assigned, FieldInfo[] Unwritten)
{
    public IEnumerable<StoredMember> Members => Arguments.Concat(Assigned);

    /// <summary>Returns the layout of a contract, or null if deserialization could do anything else.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "JSON cannot call a trimmed constructor.")]
    public static ObjectLayout? Find(JsonTypeInfo contract)
    {
        Type type = contract.Type;
        if (type.IsAbstract || type.IsExplicitLayout || type.IsDefined(typeof(InlineArrayAttribute))) return null;
        if (contract.Properties.Any(property => property.IsExtensionData || IsPopulated(property))) return null;

        // 1. Find the fields that the constructor fills.
        var constructor = contract.ConstructorAttributeProvider as ConstructorInfo;
        if (type.IsValueType) constructor ??= type.GetConstructor(Type.EmptyTypes);
        else if (constructor is null) return null;
        FieldInfo[]? parameterFields = constructor is null ? [] : FieldAccessReader.FindParameterFields(constructor);
        if (parameterFields is null) return null;

        // 2. Find the field of each property that JSON reads.
        var arguments = new StoredMember?[parameterFields.Length];
        List<StoredMember> assigned = [];
        HashSet<FieldInfo> written = new(FieldComparer.Instance);
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            if (property is { Set: null, AssociatedParameter: null }) continue;
            if (Describe(type, property) is not { } member || !written.Add(member.Field)) return null;
            if (property.AssociatedParameter is { IsMemberInitializer: false } parameter)
            {
                arguments[parameter.Position] = member;
            }
            else if (member.IsAssignable)
            {
                assigned.Add(member);
            }
            else
            {
                return null;
            }
        }

        // 3. Each argument must be the value that its property returns.
        if (!arguments.Select(member => member?.Field!).SequenceEqual(parameterFields, FieldComparer.Instance))
        {
            return null;
        }

        FieldInfo[] unwritten = [.. type.GetAllFields().Where(field => !written.Contains(field))];
        return new(constructor, arguments!, [.. assigned], unwritten);
    }

    private static bool IsPopulated(JsonPropertyInfo property) =>
        property.ObjectCreationHandling is JsonObjectCreationHandling.Populate;

    private static StoredMember? Describe(Type owner, JsonPropertyInfo contract)
    {
        if (contract.Get is null) return null;
        if (contract.AttributeProvider is FieldInfo member) return new(contract, member, Setter: null);
        if (contract.AttributeProvider is not PropertyInfo { GetMethod: { } getter } property) return null;
        if (FieldAccessReader.FindReturnedField(FindOverride(owner, getter)) is not { } field) return null;
        if (field.FieldType != contract.PropertyType) return null;
        if (property.SetMethod is not { } setter) return new(contract, field, Setter: null);

        bool isTrivial =
            FieldComparer.Instance.Equals(FieldAccessReader.FindAssignedField(FindOverride(owner, setter)), field);
        return isTrivial ? new(contract, field, setter) : null;
    }

    // Returns the method that a virtual call on an object of the type runs.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A method that is trimmed does not run.")]
    private static MethodInfo FindOverride(Type type, MethodInfo method)
    {
        if (!method.IsVirtual) return method;
        return type.GetMethods(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .First(each => each.GetBaseDefinition().HasSameMetadataDefinitionAs(method.GetBaseDefinition()));
    }
}

/// <summary>A member of a JSON contract that is nothing but a field.</summary>
/// <param name="Contract">The member's contract.</param>
/// <param name="Field">The field.</param>
/// <param name="Setter">The setter of the field's property, which can also write a read-only field, or null.</param>
internal sealed record StoredMember(JsonPropertyInfo Contract, FieldInfo Field, MethodInfo? Setter)
{
    public bool IsAssignable => Setter is not null || !Field.IsInitOnly;
}
