using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>A frequently read key and its estimated read rate.</summary>
/// <param name="Key">A copy of the key's bytes.</param>
/// <param name="ReadsPerSecond">
/// The recent read rate: an exponentially weighted average with a half-life of 10 seconds.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct HotKey(ReadOnlyMemory<byte> Key, double ReadsPerSecond);
