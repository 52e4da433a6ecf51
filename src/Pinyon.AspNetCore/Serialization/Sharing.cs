namespace Pinyon.AspNetCore.Serialization;

/// <summary>How callers get a cached value, so that none sees what another one changes in it.</summary>
internal enum Sharing
{
    /// <summary>Each gets an object that is deserialized for it.</summary>
    Deserialize,

    /// <summary>Each gets a shallow copy: nothing that the object refers to can change.</summary>
    Clone,

    /// <summary>All get the same one: it cannot change.</summary>
    SameInstance,
}
