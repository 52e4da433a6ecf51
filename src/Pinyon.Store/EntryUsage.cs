using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>The effect of the accesses to an entry, in a form that another store can apply to its copy.</summary>
/// <param name="Frequency">How often the entry was accessed.</param>
/// <param name="IdleRemaining">
/// The milliseconds until the entry expires unless it is accessed again, or 0 if the entry has no time to idle.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryUsage(AccessFrequency Frequency, long IdleRemaining);
