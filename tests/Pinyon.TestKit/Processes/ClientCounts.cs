using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Processes;

/// <summary>The client statistics in a node's <c>/statz</c>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClientCounts(
    int Connections, long ConnectionsEvicted, long ConnectionsRefused, long BodyBytes);
