namespace Pinyon.Resp.Connections;

/// <summary>The permissions of an authenticated client.</summary>
internal interface IRespGrant
{
    /// <summary>The name of the client's token, which is no secret, or null if the client needs no token.</summary>
    string? TokenName => null;

    /// <summary>Returns true if the client has the permissions for the whole node, and so for every group.</summary>
    bool AllowsNode(RespPermissions required);

    /// <summary>
    /// Returns true if the client has the permissions for a cache group. With <see cref="RespPermissions.None"/>, any
    /// one permission suffices.
    /// </summary>
    bool AllowsGroup(string group, RespPermissions required);
}
