using System.Collections.Frozen;

namespace Pinyon.Server.Access;

/// <summary>
/// Finds the server's cache groups by name. Every lookup takes the client's <see cref="ClientGrant"/>, so that a front
/// end cannot reach a group without checking the client's token.
/// </summary>
/// <param name="keyspaces">The node's cache groups by name.</param>
internal sealed class KeyspaceDirectory(IReadOnlyDictionary<string, Keyspace> keyspaces)
{
    private readonly FrozenDictionary<string, Keyspace>.AlternateLookup<ReadOnlySpan<char>> _keyspaces =
        keyspaces.ToFrozenDictionary(StringComparer.Ordinal).GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>
    /// Checks a client's permissions for a group, and then looks up the group. In this order, a client cannot tell
    /// whether a group exists unless its token is valid for that group.
    /// </summary>
    /// <param name="grant">The client's permissions.</param>
    /// <param name="group">The name of the group.</param>
    /// <param name="required">The permissions that the request needs.</param>
    /// <param name="keyspace">The group, or null if the request is refused or the group does not exist.</param>
    /// <returns>The reason for refusing the request, or null if the request is allowed.</returns>
    public AccessDenial? Open(
        ClientGrant grant, ReadOnlySpan<char> group, ClientPermissions required, out Keyspace? keyspace)
    {
        keyspace = null;
        if (grant.CheckGroup(group, required) is { } denial) return denial;
        _keyspaces.TryGetValue(group, out keyspace);
        return null;
    }

    /// <summary>Returns the groups for which a client has any permission, by name.</summary>
    public IReadOnlyDictionary<string, Keyspace> GetVisible(ClientGrant grant) => _keyspaces.Dictionary
        .Where(group => grant.AllowsGroup(group.Key, ClientPermissions.None))
        .ToDictionary(StringComparer.Ordinal);
}
