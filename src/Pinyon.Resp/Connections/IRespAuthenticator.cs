using System.Net;

namespace Pinyon.Resp.Connections;

/// <summary>Checks the tokens that clients send as the password of AUTH and HELLO.</summary>
internal interface IRespAuthenticator
{
    /// <summary>An object that is replaced whenever the tokens change. Sessions are then authenticated again.</summary>
    object Version { get; }

    /// <summary>Whether several named tokens can read or write, so each gets a <see cref="FairShare"/>.</summary>
    bool HasSeveralTokens { get; }

    /// <summary>Returns the permissions of a token, or null if the token is unknown.</summary>
    IRespGrant? Authenticate(string token);

    /// <summary>Reports that a client has sent an unknown token.</summary>
    void OnWrongToken(EndPoint? client)
    {
    }
}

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

/// <summary>The grant of every client of a server without tokens.</summary>
internal sealed class UnlimitedGrant : IRespGrant
{
    public static UnlimitedGrant Instance { get; } = new();

    public bool AllowsNode(RespPermissions required) => true;

    public bool AllowsGroup(string group, RespPermissions required) => true;
}
