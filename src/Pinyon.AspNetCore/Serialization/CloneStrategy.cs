namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Specifies how a cached object is returned to each caller, so that no caller sees another caller's modifications.
/// </summary>
internal enum CloneStrategy
{
    /// <summary>Each caller receives a newly deserialized object.</summary>
    Deserialize,

    /// <summary>
    /// Each caller receives a shallow copy. This is safe because all fields of the object have immutable types.
    /// </summary>
    ShallowCopy,

    /// <summary>All callers receive the same instance. This is safe because the type is immutable.</summary>
    SameInstance,
}
