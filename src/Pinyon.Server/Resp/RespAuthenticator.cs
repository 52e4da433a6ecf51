using Pinyon.Resp.Connections;
using Pinyon.Server.Access;

namespace Pinyon.Server.Resp;

/// <summary>Authenticates Redis clients with the tokens of the server's token file.</summary>
internal sealed class RespAuthenticator(TokenAuthenticator tokens) : IRespAuthenticator
{
    public object Version => tokens.Tokens!;

    public IRespGrant? Authenticate(string token)
    {
        ClientGrant grant = tokens.Tokens!.GetGrant(token);
        return grant == ClientGrant.UnknownToken ? null : new Grant(grant);
    }

    // The two enums of permissions have the same values.
    private sealed class Grant(ClientGrant grant) : IRespGrant
    {
        public string? TokenName => grant.TokenName;

        public bool AllowsNode(RespPermissions required) => grant.AllowsNode((ClientPermissions)required);

        public bool AllowsGroup(string group, RespPermissions required) =>
            grant.AllowsGroup(group, (ClientPermissions)required);
    }
}
