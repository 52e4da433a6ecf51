using System.Runtime.InteropServices;

namespace Pinyon.Server.Admin;

/// <summary>
/// Statistics about the connections and memory that HTTP clients use on this node. This memory is not part of the
/// budget for cache entries.
/// </summary>
/// <param name="Connections">The number of open client connections.</param>
/// <param name="ConnectionsEvicted">
/// The number of idle connections that were closed to admit a new connection at the connection limit.
/// </param>
/// <param name="ConnectionsRejected">
/// The number of new connections that were rejected because the limit was reached and every open connection was
/// serving a request.
/// </param>
/// <param name="BodyBytes">The memory used by in-flight request bodies, in bytes.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClientStatistics(
    int Connections, long ConnectionsEvicted, long ConnectionsRejected, long BodyBytes);
