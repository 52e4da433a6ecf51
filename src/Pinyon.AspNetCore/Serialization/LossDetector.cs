using System.Collections.Concurrent;
using System.Text.Json;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Detects values that serialization damages, by comparing each written value with its copy.</summary>
/// <remarks>
/// Each type has a cached plan, a <see cref="ComparedType"/>, and a <see cref="GraphComparison"/> follows the plans
/// through both objects. It takes no samples, because any one value or item can be the first with a loss.
/// </remarks>
/// <param name="options">The options of the JSON serializer, or null for another serializer.</param>
/// <param name="mappedMembers">The members of the data models, for which the plans are made.</param>
internal sealed class LossDetector(JsonSerializerOptions? options, MappedMembers mappedMembers)
{
    private readonly ConcurrentDictionary<(Type Type, CopyMethod Method), ComparedType> _types = new();

    public JsonSerializerOptions? Options => options;

    public MappedMembers MappedMembers => mappedMembers;

    /// <summary>Returns the plan for the values of a cached type.</summary>
    public ComparedType Describe(Type type) =>
        Describe(type, options is null ? CopyMethod.Serializer : CopyMethod.JsonContract);

    /// <summary>Returns the plan for a part of a value.</summary>
    public ComparedType Describe(Type type, CopyMethod method) => _types.GetOrAdd(
        (type, method),
        static (key, detector) => new(Nullable.GetUnderlyingType(key.Type) ?? key.Type, key.Method, detector),
        this);
}

/// <summary>Specifies how a part of a value gets into the value's copy.</summary>
internal enum CopyMethod
{
    /// <summary>JSON writes the properties or items that its contract lists.</summary>
    JsonContract,

    /// <summary>A JSON converter or another serializer writes the part, in a way that Pinyon cannot inspect.</summary>
    Serializer,

    /// <summary>The part is not written. The copy has it only if a constructor or a setter creates it again.</summary>
    Omitted,
}
