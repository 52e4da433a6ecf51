using System.Runtime.InteropServices;

namespace Pinyon;

/// <summary>The result of a conditional write.</summary>
/// <param name="IsStored">Whether the condition held and the value was stored.</param>
/// <param name="Version">
/// The entry's current version: the new version after a successful write, otherwise the version of the conflicting
/// entry, or 0 if there is no entry.
/// </param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct SetResult(bool IsStored, ulong Version);
