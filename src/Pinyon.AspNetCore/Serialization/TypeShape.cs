using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// A hash of the members of a cached type, and of all types that they contain. The entries of typed groups and of
/// <c>HybridCache</c> record it, so that a release whose type has other members misses, instead of reading a missing
/// member as zero. That includes a value of <c>SetAsync</c>, although it may be impossible to load again, because a
/// caller must expect a miss but cannot recognize a wrong zero.
/// </summary>
/// <remarks>
/// The shape is stored in the entry's content type, which every node keeps and which earlier releases do not read. It
/// depends on no namespace and no assembly. For a generated JSON context, it uses only what the context describes, and
/// is therefore the same under native AOT. Without a contract, it uses fields, properties and their attributes.
/// </remarks>
internal sealed class TypeShape
{
    private const string Prefix = "shape=";

    /// <summary>Ends the description of a generic type that contains ever larger instances of itself.</summary>
    private const int MaxTypes = 1000;

    private TypeShape(string? text)
    {
        Text = text;
        LoadedMediaType = text is null ? null : $"application/octet-stream; {text}";
        WrittenMediaType = text is null ? null : $"application/octet-stream; by=set; {text}";
    }

    /// <summary>The shortest content type that has the shape, or null if the type's name describes it fully.</summary>
    public string? Text { get; }

    /// <summary>The content type of a typed group's loaded entry, or null like <see cref="Text"/>.</summary>
    public string? LoadedMediaType { get; }

    /// <summary>
    /// The content type of a typed group's written entry, or null like <see cref="Text"/>. Readers treat both forms
    /// alike. Writers keep both only so that the released format of entries, which other clients see, stays the same.
    /// </summary>
    public string? WrittenMediaType { get; }

    /// <summary>Computes the shape of a type.</summary>
    /// <param name="type">The cached type.</param>
    /// <param name="options">The options of the JSON serializer, or null for another serializer.</param>
    public static TypeShape Of(Type type, JsonSerializerOptions? options)
    {
        string description = new Describer(options).Describe(type);
        return new(description.Length == 0 ? null : $"{Prefix}{(uint)StableHash.OfName(description):x8}");
    }

    /// <summary>Returns true if an entry's content type records the shape of any type.</summary>
    public static bool IsAnyIn(string? contentType) => contentType?.Contains(Prefix, StringComparison.Ordinal) is true;

    /// <summary>Returns true if an entry's content type records this shape.</summary>
    public bool IsIn(string? contentType) => Text is not null && contentType.AsSpan().EndsWith(Text);

    /// <summary>Writes one line for each type with members that a cached type contains, in a stable order.</summary>
    private sealed class Describer(JsonSerializerOptions? options)
    {
        private readonly StringBuilder _text = new();
        private readonly Queue<(Type Type, bool UsesJson)> _pending = new();
        private readonly HashSet<(Type Type, bool UsesJson)> _known = [];

        /// <summary>Whether JSON uses reflection, so that all members are known to have metadata.</summary>
        private bool _usesReflection = true;

        public string Describe(Type root)
        {
            _usesReflection = options is null
                || ComparedType.FindContract(root, options)?.OriginatingResolver is not JsonSerializerContext;
            Refer(root, usesJson: options is not null);
            while (_pending.TryDequeue(out (Type Type, bool UsesJson) next))
            {
                string[] members = [.. DescribeMembers(next.Type, next.UsesJson)];
                if (members.Length == 0) continue;
                _text.Append(TypeIdentifier.GetSimpleName(next.Type)).Append(':').AppendJoin(',', members).Append('\n');
            }

            return _text.ToString();
        }

        // The compiler and code generators add attributes that do not affect serialization.
        private static bool IsFromCompiler(CustomAttributeData attribute) =>
            attribute.AttributeType.IsInNamespace("System.Runtime.CompilerServices")
            || attribute.AttributeType.IsInNamespace("System.Diagnostics")
            || attribute.AttributeType.IsInNamespace("System.CodeDom");

        private static IEnumerable<string> Sort(IEnumerable<string> parts) => parts.Order(StringComparer.Ordinal);

        private static string GetMemberName(JsonPropertyInfo property) =>
            (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

        // Queues a type for its own line, and returns its name.
        private string Refer(Type type, bool usesJson)
        {
            type = Nullable.GetUnderlyingType(type) ?? type;
            if (_known.Count < MaxTypes && _known.Add((type, usesJson))) _pending.Enqueue((type, usesJson));
            return TypeIdentifier.GetSimpleName(type);
        }

        private IEnumerable<string> DescribeMembers(Type type, bool usesJson)
        {
            if (type.IsEnum) return Sort(Enum.GetNames(type).Select(name => $"{name}={Enum.Parse(type, name):D}"));

            JsonTypeInfo? contract = usesJson ? ComparedType.FindContract(type, options!) : null;
            if (contract is { Kind: not JsonTypeInfoKind.None }) return DescribeContract(contract);

            foreach (Type part in type.GetItemTypes().Concat(type.GenericTypeArguments)) Refer(part, usesJson: false);
            return _usesReflection ? DescribeByReflection(type) : [];
        }

        private List<string> DescribeContract(JsonTypeInfo contract)
        {
            if (contract.KeyType is { } key) Refer(key, usesJson: true);
            if (contract.ElementType is { } element) Refer(element, usesJson: true);

            IEnumerable<JsonDerivedType> derivedTypes = contract.PolymorphismOptions?.DerivedTypes ?? [];
            List<string> members =
            [
                .. contract.Properties.OrderBy(each => each.Name, StringComparer.Ordinal).Select(DescribeProperty),
                .. Sort(GetOmittedFields(contract).Select(field => $"-{field.Name}")),
                .. derivedTypes
                    .OrderBy(each => $"{each.TypeDiscriminator} {each.DerivedType.Name}", StringComparer.Ordinal)
                    .Select(each => $"{each.TypeDiscriminator}<{Refer(each.DerivedType, usesJson: true)}"),
                .. contract.UnionCases.Select(each => $"|{Refer(each.CaseType, usesJson: true)}"),
            ];

            // An object without members needs a shape too, because the next release can add one.
            return members is [] && contract.Kind is JsonTypeInfoKind.Object ? [""] : members;
        }

        // An omitted member counts too, because an entry from before it was added lacks its data.
        private string DescribeProperty(JsonPropertyInfo property)
        {
            if (!ComparedType.IsWritten(property)) return $"-{GetMemberName(property)}";

            bool isSet = property.Set is not null || property.AssociatedParameter is not null;
            string type = Refer(property.PropertyType, usesJson: property.CustomConverter is null);
            return $"{property.Name}{(isSet ? '=' : '>')}{type}";
        }

        private IEnumerable<FieldInfo> GetOmittedFields(JsonTypeInfo contract) => !_usesReflection
            ? []
            : contract.Type.GetAllFields().Where(field => !field.DeclaringType!.IsFramework()
                && !contract.Properties.Any(property => field.IsBackingFieldOf(GetMemberName(property))));

        // A serializer may identify members by their position or by a number in an attribute, so both count.
        [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed case cannot be created.")]
        private IEnumerable<string> DescribeByReflection(Type type)
        {
            if (type.IsFramework() || type.IsArray) return [];

            IEnumerable<MemberInfo> members = type.GetAllFields()
                .Concat<MemberInfo>(type.GetAllProperties().Where(each => each.GetMethod is { IsPublic: true }))
                .Where(member => !member.DeclaringType!.IsFramework());

            // A union stores its value as an object, and has a constructor for each of its cases.
            IEnumerable<ParameterInfo> cases = type.IsDefined(typeof(UnionAttribute), inherit: false)
                ? type.GetConstructors().SelectMany(constructor => constructor.GetParameters())
                : [];
            return members
                .Select(each => $"{each.Name}={Refer(each.GetValueType(), usesJson: false)}{DescribeAttributes(each)}")
                .Concat(cases.Select(each => $"|{Refer(each.ParameterType, usesJson: false)}"))
                .Append(DescribeAttributes(type));
        }

        // An attribute such as KnownType or Union names a derived type.
        private string DescribeAttributes(MemberInfo member) => string.Concat(member.CustomAttributes
            .Where(attribute => !IsFromCompiler(attribute))
            .Select(attribute => attribute.ConstructorArguments
                .Concat(attribute.NamedArguments.Select(named => named.TypedValue))
                .Select(argument => argument.Value is Type type ? Refer(type, usesJson: false) : argument.ToString())
                .Prepend(attribute.AttributeType.Name))
            .Select(parts => $"[{string.Join(' ', parts)}]"));
    }
}
