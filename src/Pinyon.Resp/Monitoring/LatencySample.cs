using System.Runtime.InteropServices;

namespace Pinyon.Resp.Monitoring;

/// <summary>The longest duration of a command that completed in one second.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LatencySample(long UnixSeconds, long Milliseconds);
