using System.Runtime.InteropServices;

namespace Pinyon;

/// <summary>The result of a conditional write.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct SetResult
{
    /// <summary>Whether the condition held and the value was stored.</summary>
    public bool IsStored { get; init; }

    /// <summary>
    /// The entry's current version: the new version after a successful write, otherwise the version of the conflicting
    /// entry, or 0 if there is no entry.
    /// </summary>
    public ulong Version { get; init; }
}
