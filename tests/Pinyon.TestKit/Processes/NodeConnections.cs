namespace Pinyon.TestKit.Processes;

/// <summary>Connects HTTP clients to nodes, also to those on hosts of their own.</summary>
internal static class NodeConnections
{
    /// <summary>For a client of these nodes. Each connection begins on its node's host.</summary>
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
