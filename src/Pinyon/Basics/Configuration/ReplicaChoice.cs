namespace Pinyon.Configuration;

/// <summary>Where a group's <see cref="GroupOptions.ReplicaCount"/> comes from. Part of the wire format.</summary>
internal enum ReplicaChoice
{
    /// <summary>The group has no replica by default. Also stands for an older version, which does not say.</summary>
    NoneByDefault = 0,

    /// <summary>The group has one replica by default, unless another declaration of the group has none.</summary>
    OneByDefault = 1,

    /// <summary>The count has been set.</summary>
    Explicit = 2,
}
