namespace Pinyon.TestKit.Processes;

/// <summary>Connects HTTP clients to nodes, including nodes in network namespaces.</summary>
internal static class NodeConnections
{
    /// <summary>Creates an HTTP handler for these nodes. Each connection is opened on its node's host.</summary>
    public static SocketsHttpHandler To(IReadOnlyCollection<ServerNode> nodes)
    {
        var hosts = nodes.Where(node => node.Host is not null).ToDictionary(node => node.HttpPort, node => node.Host!);
        var handler = new SocketsHttpHandler();
        if (hosts.Count > 0)
        {
            handler.ConnectCallback = (context, cancellation) =>
                hosts[context.DnsEndPoint.Port].ConnectAsync(context.DnsEndPoint.Port, cancellation);
        }

        return handler;
    }
}
