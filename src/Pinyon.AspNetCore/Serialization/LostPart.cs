namespace Pinyon.AspNetCore.Serialization;

/// <summary>A part of a value that its deserialized copy lacks.</summary>
/// <param name="Name">Names the part in a message.</param>
/// <param name="Cause">The reason for the loss, which decides the remedy.</param>
internal sealed record LostPart(string Name, LossCause Cause)
{
    /// <summary>Returns the sentences that say how to avoid the loss.</summary>
    /// <param name="isJson">Whether Pinyon's JSON serializer has made the copy.</param>
    public string GetRemedy(bool isJson) => Cause switch
    {
        LossCause.Ignored =>
            $"That member holds data, although {(isJson ? "[JsonIgnore] or the JSON contract" : "an attribute")} "
            + "ignores it. If callers read the member, serialize it, and ignore the reference to the parent instead if "
            + "that makes a cycle. Otherwise leave it empty: remove the query's Include, or use AsNoTracking if the "
            + "context fills the member.",
        _ when !isJson => "Cache a type without that part, or make the serializer write it exactly.",
        LossCause.NotWritten => "JSON does not write that member. Make it public, or mark it with [JsonInclude].",
        LossCause.NotSet =>
            "JSON does not set that member. Give it a public setter or a constructor parameter, or put [JsonInclude] "
            + "on a private setter or on its field.",
        LossCause.InCollection =>
            "JSON writes only the items of a collection. Move that member into a class that contains the collection.",
        LossCause.DerivedType =>
            "Give its base type [JsonDerivedType], or [JsonPolymorphic] with InferClosedTypePolymorphism if the base "
            + "type is closed.",
        LossCause.DeclaredAsObject => "Declare a specific type instead of object.",
        LossCause.Comparer => "Use the default comparer, or a collection class whose constructor sets the comparer.",
        _ => "Cache a type without that part, or register a JsonConverter or a serializer that restores it exactly.",
    };
}

/// <summary>The reasons for a <see cref="LostPart"/>.</summary>
internal enum LossCause
{
    /// <summary>The part is serialized and restored, but with another value.</summary>
    Altered,

    /// <summary>The application has excluded the member from serialization.</summary>
    Ignored,

    /// <summary>JSON does not write the member, because it is not public.</summary>
    NotWritten,

    /// <summary>JSON writes the member, but has no way to set it.</summary>
    NotSet,

    /// <summary>The member belongs to a collection class, of which JSON writes only the items.</summary>
    InCollection,

    /// <summary>The copy has a base type of the original.</summary>
    DerivedType,

    /// <summary>The part's declared type is <see cref="object"/>, so the copy has another runtime type.</summary>
    DeclaredAsObject,

    /// <summary>The copy of a collection has another comparer.</summary>
    Comparer,
}
