namespace Pinyon.Peering.Connections;

/// <summary>The way in which the server of a connection differs from the node that the client meant to reach.</summary>
internal enum HelloMismatch
{
    /// <summary>The server is the intended node.</summary>
    None,

    /// <summary>The server has another cluster name.</summary>
    ClusterName,

    /// <summary>The server has another node name.</summary>
    NodeName,

    /// <summary>The server is another process with the intended name, usually because the member restarted.</summary>
    RunId,

    /// <summary>The member lists of client and server have no address in common except the server's.</summary>
    MemberList,
}
