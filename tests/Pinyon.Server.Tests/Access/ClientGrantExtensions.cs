using Pinyon.Server.Access;

namespace Pinyon.Server.Tests.Access;

internal static class ClientGrantExtensions
{
    private static readonly ClientPermissions[] Each =
        [ClientPermissions.Read, ClientPermissions.Write, ClientPermissions.Admin];

    /// <summary>Returns the permissions for a group or for the whole node, or null if there are none.</summary>
    public static ClientPermissions? Permissions(this ClientGrant grant, string? group = null) => Each
        .Where(permission => group is null ? grant.AllowsNode(permission) : grant.AllowsGroup(group, permission))
        .Aggregate((ClientPermissions?)null, (sum, permission) => sum.GetValueOrDefault() | permission);
}
