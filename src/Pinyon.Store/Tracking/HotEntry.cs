using System.Runtime.InteropServices;

namespace Pinyon.Store.Tracking;

/// <summary>A frequently read key, as reported by <see cref="HotKeySketch"/>.</summary>
/// <param name="Hash">The hash of the key.</param>
/// <param name="Entry">
/// The reference of the key's entry at the last recorded read. The entry may have moved or been removed since.
/// </param>
/// <param name="ReadsPerSecond">The recent read rate, in reads per second.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct HotEntry(ulong Hash, uint Entry, double ReadsPerSecond);
