using System.Runtime.InteropServices;

namespace Pinyon.Resp.Tracking;

/// <summary>The size of a node's client tracking, as INFO reports it.</summary>
/// <param name="Clients">The connections that have tracking turned on.</param>
/// <param name="Keys">The tracked keys.</param>
/// <param name="Items">The pairs of a tracked key and a connection that has read it.</param>
/// <param name="Prefixes">The distinct prefixes of broadcast clients.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TrackingStatistics(int Clients, int Keys, long Items, int Prefixes);
