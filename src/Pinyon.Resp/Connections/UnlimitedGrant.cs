namespace Pinyon.Resp.Connections;

/// <summary>The grant of every client of a server without tokens.</summary>
internal sealed class UnlimitedGrant : IRespGrant
{
    public static UnlimitedGrant Instance { get; } = new();

    public bool AllowsNode(RespPermissions required) => true;

    public bool AllowsGroup(string group, RespPermissions required) => true;
}
