using System.Collections.Concurrent;
using System.Collections.Frozen;
using Pinyon.Configuration;
using Pinyon.FrontEnds;
using Pinyon.Server.Files;

namespace Pinyon.Server.Access;

/// <summary>
/// Finds the server's cache groups by name. Every lookup takes the client's <see cref="ClientGrant"/>, so that a front
/// end cannot reach a group without checking the client's token.
/// </summary>
/// <param name="node">The node that has the groups.</param>
/// <param name="files">Opens the values that are cached in slices.</param>
/// <param name="shutdown">Cancelled when the server closes its client connections.</param>
internal sealed class ServedGroupDirectory(PinyonNode node, FileOpener files, CancellationToken shutdown)
{
    /// <summary>The declared groups, except for the databases db1 to db15, which are looked up on each use.</summary>
    private readonly FrozenDictionary<string, ServedGroup>.AlternateLookup<ReadOnlySpan<char>> _groups =
        node.Api.Groups.Names
            .Where(name => !DatabaseNames.IsNumbered(name))
            .ToFrozenDictionary(
                name => name, name => new ServedGroup(node.GetGroup(name), files, shutdown), StringComparer.Ordinal)
            .GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>The groups that a reload of the configuration has added, from their first use.</summary>
    private readonly ConcurrentDictionary<string, ServedGroup> _added = new(StringComparer.Ordinal);

    /// <summary>
    /// Checks a client's permissions for a group, and then looks up the group. In this order, a client cannot tell
    /// whether a group exists unless its token is valid for that group.
    /// </summary>
    /// <param name="grant">The client's permissions.</param>
    /// <param name="group">The name of the group.</param>
    /// <param name="required">The permissions that the request needs.</param>
    /// <param name="served">The group, or null if the request is refused or the group does not exist.</param>
    /// <returns>The reason for refusing the request, or null if the request is allowed.</returns>
    public AccessDenial? Open(
        ClientGrant grant, ReadOnlySpan<char> group, ClientPermissions required, out ServedGroup? served)
    {
        served = null;
        if (grant.CheckGroup(group, required) is { } denial) return denial;
        served = Find(group);
        return null;
    }

    /// <summary>Returns the declared groups and the databases in use for which a client has any permission.</summary>
    public IReadOnlyDictionary<string, ServedGroup> GetVisible(ClientGrant grant) =>
        node.Api.Groups.Names
            .Where(name => grant.AllowsGroup(name, ClientPermissions.None))
            .ToDictionary(name => name, name => Find(name)!, StringComparer.Ordinal);

    /// <summary>Returns a group that only others declare, or null. <see cref="Open"/> must have allowed it.</summary>
    public ServedGroup? FindUndeclared(string group) =>
        node.Api.Groups.OpenUndeclared(group) is { } found ? new ServedGroup(found, files, shutdown) : null;

    /// <inheritdoc cref="CacheGroupTable.IsForClients"/>
    public bool IsForClients(string group) => node.Api.Groups.IsForClients(group);

    private ServedGroup? Find(ReadOnlySpan<char> group)
    {
        if (_groups.TryGetValue(group, out ServedGroup? declared)) return declared;
        if (DatabaseNames.FindNumber(group) is { } number)
        {
            return new ServedGroup(node.GetGroup(DatabaseNames.All[number]), files, shutdown);
        }

        if (_added.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(group, out ServedGroup? added)) return added;
        string name = group.ToString();
        if (!node.Api.Groups.IsDeclared(name)) return null;
        return _added[name] = new ServedGroup(node.GetGroup(name), files, shutdown);
    }
}
